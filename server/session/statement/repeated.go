package statement

import (
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/session/quota"
	"github.com/dejaq/fasti/sql/routine"
)

// Many drivers prepare nothing: they send the whole text with each run. When a text comes again, the
// session keeps its syntax tree, its plan and thereby its operators, as if it had been prepared.

const (
	// maxRepeatedTexts bounds repeatedTexts.kept, and maxSeenTexts bounds repeatedTexts.seen.
	maxRepeatedTexts = 64
	maxSeenTexts     = 256
)

// repeatedTexts are the texts that a client has sent more than once.
type repeatedTexts struct {
	kept map[string]*repeatedText
	// seen has the hashes of recent texts.
	seen map[uint64]struct{}
}

// repeatedText is what the statements with one text have in common.
type repeatedText struct {
	// parsed is such a statement before its first plan.
	parsed Statement
	// plan is the last timeless plan, or nil.
	plan *Plan
}

// RecallText returns a new statement for a text that NoteText has kept, or nil.
func (ps *Plans) RecallText(text string) *Statement {
	if t := ps.repeated.kept[text]; t != nil && ps.runner.Vars.Values().Off.Use(optimization.SharedPlans) {
		return new(t.parsed)
	}
	return nil
}

// NoteText records the text of an unnamed statement, and keeps the statement if that text has come
// before. The statement must be freshly parsed, without parameter types or a plan.
func (ps *Plans) NoteText(st *Statement) {
	if !st.IsWholeText || !isQueryOrWrite(st.AST) || len(st.Text) > maxSharedText || !ps.runner.Vars.Values().Off.Allows(optimization.SharedPlans) {
		return
	}
	texts, hash := &ps.repeated, xxhash.Sum64String(st.Text)
	if _, ok := texts.seen[hash]; !ok {
		if texts.seen == nil || len(texts.seen) == maxSeenTexts {
			texts.seen = map[uint64]struct{}{}
		}
		texts.seen[hash] = struct{}{}
		return
	}
	// A text that is evicted has to come twice again. Otherwise a cycle of too many would pay for each round.
	delete(texts.seen, hash)
	for _, random := range texts.kept {
		if len(texts.kept) < maxRepeatedTexts {
			break
		}
		ps.cache.Remove(quota.Repeated, random)
	}
	t := &repeatedText{}
	st.repeated, st.IsLasting = t, true
	st.TreeSize()
	t.parsed = *st
	t.keep(ps.runner, nil)
}

// keep makes p, which may be nil, the plan of the text, and charges both. That may evict them at once.
func (t *repeatedText) keep(r *Runner, p *Plan) {
	text := t.parsed.Text
	r.Plans.cache.Remove(quota.Repeated, r.Plans.repeated.kept[text])
	bytes := int64(len(text)) + t.parsed.treeBytes
	if t.plan = p; p != nil {
		bytes, p.isCharged = bytes+p.size(), true
	}
	if r.Plans.repeated.kept == nil {
		r.Plans.repeated.kept = map[string]*repeatedText{}
	}
	r.Plans.repeated.kept[text] = t
	r.Plans.cache.Add(quota.Repeated, t, bytes, func() {
		delete(r.Plans.repeated.kept, text)
		if t.plan = nil; p != nil {
			p.isCharged = false
			r.Plans.forgetOperators(p.Prepared)
		}
	})
}

// planFor returns the plan that was kept for some types of parameters, or nil. t may be nil.
func (t *repeatedText) planFor(given []types.Type) *Plan {
	if t == nil || t.plan == nil || !slices.EqualFunc(t.plan.given, given, routine.SameType) {
		return nil
	}
	return t.plan
}
