package backup

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// pauseDeletion keeps the restored rows from being deleted before anybody has seen them.
//
// A copy of one table is made for its rows as they were, so none of them ages. Other tables may go back into
// service, so only a retention that would drop restored slices at once is paused. The jobs in a copy of a
// database would repeat the work of the original's.
func (p *planner) pauseDeletion() {
	isRenamed := p.def.AsName != "" || p.def.AsSchema != ""
	isCopy := isRenamed && p.def.Table != 0
	for _, d := range p.wanted {
		if t := d.table; t != nil {
			name := cmp.Or(p.saved[t.RollupID()], d)
			oldest, hasRows := p.def.Oldest[t.ID]
			if (isCopy || hasRows && t.Sliced() && policy.IsBeyondRetention(t, oldest, p.Now)) && policy.PauseRetention(t) {
				p.notes = append(p.notes, fmt.Sprintf("the retention of %s is paused, so that it drops no restored rows; RESET (retention_paused) resumes it", name))
			}
			if isCopy {
				t.Archive, t.ArchiveFolders = "", nil
			} else if t.Archive != "" {
				p.notes = append(p.notes, fmt.Sprintf("%s drops no slices until fasti.archive_slices is called for it again", name))
			}
			if ttl, expires := t.TTL(); expires && isCopy {
				p.notes = append(p.notes, fmt.Sprintf("the rows of %s do not expire; SET (ttl_column = %s) makes them", name, format.String(format.Ident(t.Columns[ttl.Column].Name))))
				id := ttl.Index.ID
				t.Indexes = slices.DeleteFunc(t.Indexes, func(x schema.Index) bool { return x.ID == id })
			}
		} else if job := d.object.Job; job != nil && isRenamed && !job.Paused {
			job.Paused, p.notes = true, append(p.notes, fmt.Sprintf("%s is paused; alter_job resumes it", d))
		}
	}
}
