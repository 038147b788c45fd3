package replica

import (
	"context"
	"slices"

	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/schema"
)

// This file has what lets a read skip the confirmation of its leader. kv/txn/doc_statements.go
// explains it under "Statements without a timestamp".

type (
	// Vouched lists the leaders on this node for which the reader answers.
	Vouched = read.Vouched
	// GroupTerm names one term of a group.
	GroupTerm = read.GroupTerm
)

type vouchedKey struct{}

// WithVouched returns a context in which read barriers at or below v.UpTo do not confirm the listed
// leaders. v may be nil.
func WithVouched(ctx context.Context, v *Vouched) context.Context {
	if v == nil {
		return ctx
	}
	return context.WithValue(ctx, vouchedKey{}, v)
}

// isVouchedFor reports whether the caller of a read barrier at ts answers for this leader.
func (l *leader) isVouchedFor(ctx context.Context, ts schema.Timestamp) bool {
	v, _ := ctx.Value(vouchedKey{}).(*Vouched)
	return v != nil && ts <= v.UpTo && (v.Has(l.g.id, l.term) || v.Rely != nil && v.Rely(GroupTerm{Group: l.g.id, Term: l.term}))
}

// ConfirmedBy returns the term in which this replica leads, if it forms a majority with a witness.
// Otherwise it returns 0.
func (g *Group) ConfirmedBy(w Witness) uint64 {
	g.m.mu.Lock()
	l := g.leader
	g.m.mu.Unlock()
	if l == nil || !l.majorityWith(w) {
		return 0
	}
	return l.term
}

// HighestCommit returns a timestamp at or above every commit of some storages that was acknowledged in
// a term, provided that the term has not ended. It does not confirm that. ok is false if this replica
// does not serve in the term, or if a prepared transaction writes one of the storages: such a
// transaction may have been acknowledged with a timestamp that this group does not know yet.
func (g *Group) HighestCommit(term uint64, storages []schema.TableID) (ts schema.Timestamp, ok bool) {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	l := g.leader
	if l == nil || !l.ready || l.term != term {
		return 0, false
	}
	for txn := range g.m.preps {
		if slices.ContainsFunc(l.writing[txn], func(u shardUse) bool { return slices.Contains(storages, u.id.Table) }) {
			return 0, false
		}
	}
	return schema.Timestamp(g.m.highest.Load()), true
}

// Basis is the metadata that a statement has used without asking the oracle whether it is current.
type Basis struct {
	// Definitions is the revision of the catalog's last change.
	Definitions int64
	// ShardsAt is the revision at which the statement has seen the shards of Storages.
	ShardsAt int64
	Storages []schema.TableID
}
