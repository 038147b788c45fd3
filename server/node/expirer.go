package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/protocol/pgwire"
)

// expireEvery is how often the expirer runs.
const expireEvery = 5 * time.Second

// expirer removes the empty shards that failed loads have left.
type expirer struct {
	catalog *catalog.Catalog
	db      *txn.DB
	// inCharge reports whether this node looks after a table.
	inCharge func(*schema.Table) bool
	// checked holds how many shards each storage had when none of them was unwritten.
	checked map[schema.TableID]int
	// state returns the present state, and clean is the last one in which all tables were checked.
	state func() tableState
	clean tableState
}

// expires reports whether this node runs the background work of a table. The lock of a temporary table
// exists only on the node of its session, so the manager could not keep that session out.
func (n *Node) expires(t *schema.Table) bool {
	if t.Temporary != 0 {
		return schema.NodeID(pgwire.NodeOfPID(uint32(t.Temporary))) == n.self.Node
	}
	return n.managerTerm.Load() != 0
}

func (e *expirer) tables() []*schema.Table {
	return slices.DeleteFunc(slices.Clone(e.catalog.View().Tables()), func(t *schema.Table) bool { return !e.inCharge(t) })
}

// dropUnwrittenShards looks at the tables whose number of shards has changed.
func (e *expirer) dropUnwrittenShards(ctx context.Context) (failures error) {
	state := e.state()
	if state == e.clean {
		return nil
	}
	before, tables := e.checked, e.tables()
	e.checked = map[schema.TableID]int{}
	for _, t := range tables {
		shards := e.db.Shards.Cluster.View().ShardCount(t.Storage())
		if shards == before[t.Storage()] {
			e.checked[t.Storage()] = shards
			continue
		}
		removed, err := e.db.Shards.DropUnwrittenShards(ctx, t)
		switch {
		case err == nil && removed == 0:
			e.checked[t.Storage()] = shards
		case err != nil && !errors.Is(err, txn.ErrBusy):
			failures = errors.Join(failures, fmt.Errorf("table %s: %w", t.Name, err))
		}
	}
	if len(e.checked) == len(tables) {
		e.clean = state
	}
	return failures
}
