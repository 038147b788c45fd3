package route

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
)

// This file lets the manager's own sessions use its oracle first, and confirm that afterwards.

// Reserve is tso.Oracle.Reserve. It returns replica.ErrNotLeader unless this node is the manager.
func (o *Oracle) Reserve(ctx context.Context, n int) (first schema.Timestamp, metaRev int64, term uint64, err error) {
	system := o.group.Local()
	if system == nil {
		return 0, 0, 0, replica.ErrNotLeader
	}
	oracle := o.On(system)
	oracle.AdvanceMeta(o.seen())
	return oracle.Reserve(ctx, n)
}

// Confirm returns nil if some leaders on this node have all kept their terms until after the call began.
// With three voters that takes one round trip, which the callers that wait at the same time share.
// It may change terms. A leader that has handed over in order has confirmed its term by itself; see replica.Group.HasSettled.
func (o *Oracle) Confirm(ctx context.Context, terms []replica.GroupTerm) error {
	hasSettled := func(t replica.GroupTerm) bool {
		g := o.group.router.opts.Host.Group(t.Group)
		return g != nil && g.HasSettled(t.Term)
	}
	for terms = slices.DeleteFunc(terms, hasSettled); len(terms) > 0; terms = slices.DeleteFunc(terms, hasSettled) {
		// A handover may begin and end during the round trip.
		if err := o.confirm(ctx, terms); err == nil || !slices.ContainsFunc(terms, hasSettled) {
			return err
		}
	}
	return nil
}

func (o *Oracle) confirm(ctx context.Context, terms []replica.GroupTerm) error {
	host := o.group.router.opts.Host
	leaders := make([]*replica.Group, len(terms))
	for i, t := range terms {
		// Without this test, the call for a timestamp would wait for an election, only to fail afterwards.
		if leaders[i] = host.Group(t.Group); leaders[i] == nil || leaders[i].Serving() != t.Term {
			return replica.ErrNotLeader
		}
	}
	var stamp schema.Timestamp
	var vouched *replica.Vouched
	// One follower's witness cannot confirm a group of five. The oracle asks a second one for the system group.
	if !slices.ContainsFunc(leaders, func(g *replica.Group) bool { return g.ID() != schema.SystemGroup && len(g.Voters()) > 3 }) {
		var err error
		if stamp, _, vouched, err = o.NowVouched(ctx, 1); err != nil {
			return err
		}
	}
	var rest errgroup.Group
	for i, t := range terms {
		isIssuer := t.Group == schema.SystemGroup && stamp != 0 && leaders[i].HasIssued(t.Term, stamp)
		if !isIssuer && !vouched.Has(t.Group, t.Term) {
			rest.Go(func() error { return leaders[i].Confirm(ctx, t.Term) })
		}
	}
	return rest.Wait()
}
