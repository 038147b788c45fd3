package statement

import (
	"slices"
	"sync"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/server/protocol/settings"
	"github.com/dejaq/fasti/server/session/quota"
	"github.com/dejaq/fasti/sql/routine"
)

// The connections of a pool prepare the same statements and call the same functions. A plan is
// immutable, so the first session that makes it offers it to the others. Each still checks its own
// privileges.

const (
	// maxSharedBytes bounds the estimated size of a node's sharedPlans, and maxSharedPlan that of one plan.
	maxSharedBytes, maxSharedPlan = 16 << 20, 512 << 10
	// maxSharedText is the length of the longest text whose plan is shared or kept for the same text.
	maxSharedText = 32 << 10
	// maxVariants bounds the plans of one text, which differ in their parameters or variables.
	maxVariants = 16
)

// sharedPlans holds plans over one state of the committed descriptors. The zero value is ready, and it is
// safe for concurrent use.
type sharedPlans struct {
	mu          sync.RWMutex
	descriptors catalog.Stamp
	plans       map[sharedKey][]*sharedPlan // the slices are immutable
	bytes       int64
}

// sharedKey identifies a statement, and the sessions in which it means the same.
type sharedKey struct {
	database          schema.ObjectID
	user, sessionUser string
	// settings is their fingerprint.
	settings string
	text     string
	// start tells the statements of one text apart.
	start   int
	isInner bool
}

// sharedPlan is the part of a Plan that belongs to no session.
type sharedPlan struct {
	*planner.Prepared
	origin
}

// variants returns the plans of a statement.
func (c *sharedPlans) variants(descriptors catalog.Stamp, key sharedKey) []*sharedPlan {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if c.descriptors != descriptors {
		return nil
	}
	return c.plans[key]
}

// add stores a plan in place of the variants that it replaces, and evicts random others to make room.
func (c *sharedPlans) add(descriptors catalog.Stamp, key sharedKey, p *sharedPlan, replaces func(*sharedPlan) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.descriptors != descriptors || c.plans == nil {
		c.descriptors, c.plans, c.bytes = descriptors, map[sharedKey][]*sharedPlan{}, 0
	}
	list := slices.DeleteFunc(slices.Clone(c.plans[key]), replaces)
	list = append(list[max(0, len(list)+1-maxVariants):], p)
	c.remove(key)
	c.bytes += key.bytesWith(list)
	for other := range c.plans {
		if c.bytes <= maxSharedBytes {
			break
		}
		c.remove(other)
	}
	c.plans[key] = list
}

func (c *sharedPlans) remove(key sharedKey) {
	c.bytes -= key.bytesWith(c.plans[key])
	delete(c.plans, key)
}

func (key sharedKey) bytesWith(list []*sharedPlan) (bytes int64) {
	for _, p := range list {
		bytes += p.bytes + int64(len(key.text)+len(key.settings))
	}
	return bytes
}

// settingsFingerprint caches Variables.Fingerprint.
type settingsFingerprint struct {
	of   *settings.Values
	text string
}

// sharedKeyOf returns the key under which sessions share the plan of st. ok is false if something
// that only this session sees may affect that plan.
func (ps *Plans) sharedKeyOf(st *Statement, key planKey) (_ sharedKey, ok bool) {
	r := ps.runner
	// Only for these statements is the text known to be the source of the tree.
	hasSource := st.End != 0 || st.IsLasting || st.Kind == quota.Function || st.Kind == quota.Dynamic || st.Kind == quota.Internal
	if !hasSource || !key.settings.Off.Allows(optimization.SharedPlans) || len(st.Text) > maxSharedText || st.Variables.Relations != nil ||
		key.hasTemporary || key.samples != nil || key.indexesAt != 0 ||
		key.catalog.OfDescriptors() != r.Engine.Catalog.View().Stamp().OfDescriptors() {
		return sharedKey{}, false
	}
	if ps.fingerprint.of != key.settings {
		ps.fingerprint = settingsFingerprint{key.settings, r.Vars.Fingerprint()}
	}
	return sharedKey{
		database: key.database, user: r.Identity.UserName(), sessionUser: key.settings.SessionUser, settings: ps.fingerprint.text,
		text: st.Text, start: st.Start, isInner: st.inner,
	}, true
}

// suits reports whether p was made for the types and the variables that st has.
func (p *sharedPlan) suits(st *Statement) bool {
	if !st.HasVariables {
		return p.binding == nil && slices.EqualFunc(p.given, st.ParamTypes, routine.SameType)
	}
	return p.binding != nil && p.binding.FitsScope(st.AST, st.Variables.Scope) && p.binding.Fits(st.Variables.Values)
}
