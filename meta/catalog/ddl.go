package catalog

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// What CreateTable fills in.
const (
	defaultWidth           = 15 * time.Minute
	defaultKeyedPartitions = 8
	defaultReplicas        = 1
)

// CreateTable creates t and returns its descriptor. ID and Version are
// assigned. What t leaves zero is filled in: Origin is now, Width 15 minutes,
// Partitions 1 (8 for a keyed table), Replicas 1, column ids 1, 2, …, KeyName the
// table's name with "_pkey". It returns ErrTableExists, ErrNoNamespace or
// schema.ErrInvalid.
func (c *Catalog) CreateTable(ctx context.Context, t schema.Table) (*schema.Table, error) {
	t.ID = schema.TableID(schema.NewID)
	made, err := c.alone(ctx, func(*View) (*schema.Change, error) {
		return &schema.Change{Tables: []*schema.Table{&t}}, nil
	})
	if err != nil {
		return nil, err
	}
	if stored := c.View().TableByID(made.Tables[0].ID); stored != nil {
		return stored, nil
	}
	return made.Tables[0], nil // created, and dropped by somebody else meanwhile
}

// DropTable removes a table. Its shards are the caller's business, afterwards:
// once the descriptor is gone no new ones appear. It returns ErrNoTable.
func (c *Catalog) DropTable(ctx context.Context, id schema.TableID) error {
	_, err := c.alone(ctx, func(v *View) (*schema.Change, error) {
		if v.TableByID(id) == nil {
			return nil, fmt.Errorf("catalog: drop: table %d: %w", id, ErrNoTable)
		}
		return &schema.Change{Drop: []schema.ObjectID{schema.ObjectID(id)}}, nil
	})
	return err
}

// UpdateTable replaces the descriptor of t.ID by t with Version+1. t.Version is
// the version that the change started from (Clone a view's table and change the
// copy). Indexes without an id get one. It returns ErrNoTable,
// ErrChanged, ErrTableExists, ErrHasShards, ErrNoNamespace or schema.ErrInvalid.
func (c *Catalog) UpdateTable(ctx context.Context, t *schema.Table) error {
	_, err := c.alone(ctx, func(v *View) (*schema.Change, error) {
		if old := v.TableByID(t.ID); old != nil && old.Version != t.Version {
			return nil, fmt.Errorf("catalog: update: table %q: version %d, the change started from %d: %w", old.Name, old.Version, t.Version, ErrChanged)
		}
		return &schema.Change{Tables: []*schema.Table{t}}, nil
	})
	return err
}

// Apply makes a change by itself: see Tx.
func (c *Catalog) Apply(ctx context.Context, change *schema.Change) (*schema.Change, error) {
	if _, err := c.mirror.WaitNewest(ctx); err != nil {
		return nil, fmt.Errorf("catalog: apply: %w", err)
	}
	return c.Begin().applyAndCommit(ctx, change)
}

func (t *Tx) applyAndCommit(ctx context.Context, change *schema.Change) (*schema.Change, error) {
	made, err := t.Apply(ctx, change)
	if err == nil {
		_, err = t.Commit(ctx, Rows{})
	}
	return made, err
}

// aloneTries bounds how often a change is made anew because others have changed the same objects.
const aloneTries = 100

// alone makes the change that plan derives from the newest view, nil for none, again
// when another change has got in its way.
func (c *Catalog) alone(ctx context.Context, plan func(v *View) (*schema.Change, error)) (*schema.Change, error) {
	for try := 1; ; try++ {
		v, err := c.mirror.WaitNewest(ctx)
		if err != nil {
			return nil, fmt.Errorf("catalog: %w", err)
		}
		change, err := plan(v)
		if change == nil || err != nil {
			return nil, err
		}
		change.At = v.DefinitionsRev()
		made, err := c.beginAt(v).applyAndCommit(ctx, change)
		if !errors.Is(err, ErrChanged) || try == aloneTries {
			return made, err
		}
	}
}

// idRequest asks for count consecutive IDs, and gets the first of them.
type idRequest struct {
	count int
	first schema.ObjectID
}

// nextIDs hands out n consecutive ids and returns the first. Those whose outcome
// is unknown are lost.
func (c *Catalog) nextIDs(ctx context.Context, n int) (schema.ObjectID, error) {
	request := &idRequest{count: n}
	err := c.idRequests.await(ctx, request, func(jobs []*job[*idRequest]) {
		total := 0
		for _, j := range jobs {
			total += j.request.count
		}
		next, err := c.advanceLastID(ctx, total)
		if err != nil && ctx.Err() != nil {
			return // only this caller was cancelled, and another one serves the rest
		}
		for _, j := range jobs {
			j.request.first = next
			next += schema.ObjectID(j.request.count)
			j.finish(err)
		}
	})
	return request.first, err
}

// advanceLastID takes n IDs from the stored counter, and returns the first.
func (c *Catalog) advanceLastID(ctx context.Context, n int) (schema.ObjectID, error) {
	var first schema.ObjectID
	err := c.idRequests.retryInTurn(ctx, c, func(ctx context.Context, _ *View) error {
		kv, ok, _, err := c.store.Get(ctx, lastIDKey)
		if err != nil {
			return err
		}
		first = schema.ObjectID(FirstTableID)
		if ok {
			last, err := strconv.ParseUint(string(kv.Value), 10, 32)
			if err != nil {
				return fmt.Errorf("%s: %w: %q", lastIDKey, schema.ErrCorrupt, kv.Value)
			}
			if last+uint64(n) >= uint64(schema.NewID) {
				return errors.New("all object ids have been used")
			}
			first = schema.ObjectID(last) + 1
		}
		res, err := c.send(ctx, c.store.Txn, etcd.Txn{
			If:   []etcd.Cond{{Key: lastIDKey, ModRev: kv.ModRev}},
			Then: []etcd.Op{etcd.Put(lastIDKey, idText(first+schema.ObjectID(n)-1))},
		})
		if err == nil && !res.OK {
			err = etcd.ErrConflict
		}
		return err
	})
	return first, err
}

// fill completes what the creator of a table has left open.
func (c *Catalog) fill(t *schema.Table) {
	if t.Namespace == "" {
		t.Namespace = Public
	}
	t.Former = nil // t may be a copy of another table's descriptor
	if t.Origin == 0 && !t.FixedOrigin {
		t.Origin = c.now().UnixMicro() - postgresEpochUs
	}
	if t.Width == 0 {
		t.Width = defaultWidth.Microseconds()
	}
	if t.Partitions == 0 {
		t.Partitions = 1
		if !t.Sliced() {
			t.Partitions = defaultKeyedPartitions
		}
	}
	if t.Replicas == 0 {
		t.Replicas = defaultReplicas
	}
	for i := range t.Columns {
		if t.Columns[i].ID == 0 {
			t.Columns[i].ID = schema.ColumnID(i + 1)
		}
	}
	t.SettleIndexes()
	if len(t.PrimaryKey()) > 0 && t.KeyName == "" {
		t.KeyName = t.Name + "_pkey"
	}
}

// postgresEpochUs is 2000-01-01 UTC in µs since the Unix epoch.
const postgresEpochUs = 946684800_000_000

// check finds what no view is needed for.
func check(t *schema.Table) error {
	if err := t.Validate(); err != nil {
		return fmt.Errorf("catalog: %w", err)
	}
	return nil
}

func errExists(t *schema.Table) error {
	return fmt.Errorf("table %q in %q: %w", t.Name, t.Namespace, ErrTableExists)
}

func idText[T ~uint32](id T) []byte { return strconv.AppendUint(nil, uint64(id), 10) }
