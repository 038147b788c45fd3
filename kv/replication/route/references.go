package route

import (
	"context"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	methodCommitReferring = "group.commit-referring"
	methodReferences      = "group.check-references"
	// referenceTimeout bounds a check of references, during which other commits and readers wait.
	referenceTimeout = 250 * time.Millisecond
)

// CheckReferences is replica.Group.CheckReferences for rows of any groups. It reports false for the rows of
// a group that gives no answer within referenceTimeout.
func (r *Router) CheckReferences(ctx context.Context, locators [][]byte, ts schema.Timestamp) []bool {
	positions := map[schema.GroupID][]int{}
	for i, locator := range locators {
		if id, _, _, err := mvcc.SplitLocator(locator); err == nil {
			positions[id] = append(positions[id], i)
		}
	}
	areSafe := make([]bool, len(locators))
	var calls sync.WaitGroup
	for id, list := range positions {
		check := func() {
			own := make([][]byte, len(list))
			for i, position := range list {
				own[i] = locators[position]
			}
			for i, isSafe := range r.Group(id).checkUnlessSilent(ctx, own, ts) {
				areSafe[list[i]] = isSafe
			}
		}
		if len(positions) == 1 {
			check()
		} else {
			calls.Go(check)
		}
	}
	calls.Wait()
	return areSafe
}

// checkUnlessSilent checks references, and returns nil if that fails. After a failure it returns nil at once,
// until a check in the background has had an answer. So an unavailable group delays the commits of another only once.
func (g *Group) checkUnlessSilent(ctx context.Context, locators [][]byte, ts schema.Timestamp) []bool {
	check := func(ctx context.Context) []bool {
		ctx, cancel := context.WithTimeout(ctx, referenceTimeout)
		defer cancel()
		areSafe, err := g.checkReferences(ctx, locators, ts)
		if g.isSilent.Store(err != nil); err != nil {
			return nil
		}
		return areSafe
	}
	if !g.isSilent.Load() {
		return check(ctx)
	}
	if g.isProbing.CompareAndSwap(false, true) {
		go func() {
			defer g.isProbing.Store(false)
			check(context.WithoutCancel(ctx))
		}()
	}
	return nil
}

func (g *Group) checkReferences(ctx context.Context, locators [][]byte, ts schema.Timestamp) (areSafe []bool, err error) {
	if local := g.Local(); local != nil {
		if areSafe, err = local.CheckReferences(ctx, locators, ts); !g.Moved(err) {
			return areSafe, err
		}
	}
	areSafe = make([]bool, len(locators))
	err = g.Call(ctx, Reading(methodReferences), func(w *wire.Writer) {
		writeLocators(w, locators)
		w.Uint(uint64(ts))
	}, func(r *wire.Reader) {
		for i := range areSafe {
			areSafe[i] = r.Bool()
		}
	})
	return areSafe, err
}

func serveReferences(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	locators, ts := readLocators(in), ReadTimestamp(in)
	if err := in.Done(); err != nil {
		return err
	}
	areSafe, err := g.CheckReferences(ctx, locators, ts)
	for _, isSafe := range areSafe {
		out.Bool(isSafe)
	}
	return err
}

func serveCommitReferring(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	r := replica.CommitRequest{References: readLocators(in)}
	if in.Bool() {
		r.Basis = ReadBasis(in)
	}
	return answerCommit(ctx, g, r, in, out)
}

func writeLocators(w *wire.Writer, locators [][]byte) { wire.WriteList(w, locators, w.Bytes) }

func readLocators(r *wire.Reader) [][]byte { return wire.ReadList(r, r.Bytes) }
