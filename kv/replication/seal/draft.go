package seal

import (
	"context"
	"errors"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/meta/schema"
)

// Draft describes a table that is being filled, and that the catalog does not show yet.
type Draft struct {
	Table *schema.Table
	// The shards whose newest commit is in (Since, Until] are packed. No transaction that has begun
	// before Until reads or writes the table any more, so Until is the table's horizon.
	Since, Until schema.Timestamp
	// Jobs is how many shards are packed concurrently, at least 1.
	Jobs int
}

// PackDraft replaces the row versions of a draft in one group with parts. It returns how many rows
// it has packed, and whether those were all that are due.
func (s *Sealer) PackDraft(ctx context.Context, g *replica.Group, d Draft) (rows int64, done bool, err error) {
	// A request can be repeated, or outlive the filling. Two packers of one shard would write overlapping
	// parts. So this call announces itself and then looks for the table, and newPacker does the reverse.
	key := tableIn{g.ID(), d.Table.Storage()}
	if _, isBusy := s.drafts.LoadOrStore(key, nil); isBusy {
		return 0, false, nil
	}
	defer s.drafts.Delete(key)
	if s.node.Table(key.storage) != nil || s.opts.PackRows <= 0 {
		return 0, true, nil
	}
	local := g.Local().OfDraft()
	withPacker := func(work func(*packer) error) error {
		p, err := s.openPacker(ctx, g, key.storage, func() *schema.Table { return d.Table })
		if err != nil {
			return err
		}
		p.local, p.read.Horizon = local, d.Until
		return errors.Join(work(p), p.close())
	}
	var due []replica.Exchange
	err = withPacker(func(p *packer) (err error) {
		due, err = s.dueInDraft(p, d)
		return err
	})
	if len(due) == 0 || err != nil {
		return 0, err == nil, err
	}
	var jobs errgroup.Group
	for share := range slices.Chunk(due, (len(due)+d.Jobs-1)/d.Jobs) {
		jobs.Go(func() error {
			return withPacker(func(p *packer) error { return p.shards(ctx, share) })
		})
	}
	err = jobs.Wait()
	done = true
	for _, x := range due {
		if done = done && x.Done; x.Done {
			sh, _ := g.Shard(x.ID)
			rows += sh.Rows
		}
	}
	return rows, done, err
}

// dueInDraft returns the shards of a draft in which 1/packGrowth of the rows are versions. Rows that
// arrive out of order come to the same shards again and again, and this share bounds their rewrites.
func (s *Sealer) dueInDraft(p *packer, d Draft) (due []replica.Exchange, err error) {
	if !p.codec.Packs() {
		return nil, nil
	}
	it, err := p.snap.NewIter(nil)
	if err != nil {
		return nil, err
	}
	homes, view := layout.Of(d.Table), s.node.View()
	for _, sh := range p.group.Shards(d.Table.Storage()) {
		isNew := d.Since < sh.LastTS && sh.LastTS <= d.Until
		if !isNew || awaitsItsTime(d.Table, sh.ID) || sh.Rows < int64(s.opts.PackRows) || sh.ID.Index() || !p.codec.PacksIn(sh.ID) || homes.MayForward(view, sh.ID) {
			continue
		}
		if from, to := keys.ShardBounds(p.group.ID(), sh.ID); p.group.Rows().HasMoreKeys(it, p.group.ID(), sh.ID, from, to, sh.Rows/packGrowth) {
			due = append(due, replica.Exchange{ID: sh.ID, Last: sh.LastTS})
		} else if it.Error() != nil {
			break
		}
	}
	return due, it.Close()
}
