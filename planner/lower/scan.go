package lower

import (
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/span"
)

// lowerScan makes a Scan with its conditions, or a VirtualScan or an ArchiveScan below a Filter.
func lowerScan(n *logical.Scan) rel {
	if n.Virtual {
		r := newRel(&physical.VirtualScan{Namespace: n.Table.Namespace, Name: n.Table.Name, Alias: n.Alias, Columns: n.Ordinals, Out: fields(n.Out)}, n.Out)
		if n.ReadsArchive() {
			timed := n.WithArchivedTime()
			r.node = &physical.ArchiveScan{Table: timed.Table, Folder: n.Table.Archive, Alias: n.Alias, Columns: n.Ordinals, Bounds: span.TimeBounds(timed), Out: fields(n.Out)}
		}
		if len(n.Filter) > 0 {
			r.node = &physical.Filter{Input: r.node, Conds: r.exprs(n.Filter)}
		}
		return r
	}
	s := &physical.Scan{Table: n.Table, Alias: n.Alias, Columns: n.Ordinals, Out: fields(n.Out), Sample: n.Sample, Path: n.Path}
	r := newRel(s, n.Out)
	s.Filter, r.chain = r.exprs(n.Filter), n.IsParallel // the Path refers to the conditions by position
	return r
}
