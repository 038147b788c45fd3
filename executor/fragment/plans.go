package fragment

import "sync"

// MaxPlans bounds the plans of a PlanCache.
const MaxPlans = 256

// maxIdle bounds the sets of operators for all of them together.
const maxIdle = 256

// MaxIdleText is how many bytes of text a run may have had whose operators are kept. They hold on to some.
const MaxIdleText = 64 << 10

// PlanCache has the plans that a site has received, by the hashes of their encodings, with closed operators
// for their next runs. Decoding and compiling a short query cost more than running it. The zero value is
// empty, and it is safe for concurrent use.
type PlanCache[Plan, Operators any] struct {
	mu    sync.Mutex
	plans map[[32]byte]*keptPlan[Plan, Operators]
	idle  int
}

type keptPlan[Plan, Operators any] struct {
	plan *Plan
	idle []*Operators
}

// Len returns the number of plans.
func (c *PlanCache[Plan, Operators]) Len() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.plans)
}

// Find returns the plan with a hash, or nil.
func (c *PlanCache[Plan, Operators]) Find(hash [32]byte) *Plan {
	c.mu.Lock()
	defer c.mu.Unlock()
	if known := c.plans[hash]; known != nil {
		return known.plan
	}
	return nil
}

// Add adds a plan in place of a random other one if need be, and returns the one that has the hash now.
func (c *PlanCache[Plan, Operators]) Add(hash [32]byte, plan *Plan) *Plan {
	c.mu.Lock()
	defer c.mu.Unlock()
	if known := c.plans[hash]; known != nil {
		return known.plan
	}
	if c.plans == nil {
		c.plans = map[[32]byte]*keptPlan[Plan, Operators]{}
	}
	for random, old := range c.plans {
		if len(c.plans) < MaxPlans {
			break
		}
		c.idle -= len(old.idle)
		delete(c.plans, random)
	}
	c.plans[hash] = &keptPlan[Plan, Operators]{plan: plan}
	return plan
}

// Take returns idle operators of the plan with a hash, or nil.
func (c *PlanCache[Plan, Operators]) Take(hash [32]byte, plan *Plan) (o *Operators) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.plans[hash]; p != nil && p.plan == plan && len(p.idle) > 0 {
		last := len(p.idle) - 1
		o, p.idle[last] = p.idle[last], nil
		p.idle, c.idle = p.idle[:last], c.idle-1
	}
	return o
}

// Keep keeps closed operators for the next run of their plan, in place of another plan's if need be.
func (c *PlanCache[Plan, Operators]) Keep(hash [32]byte, plan *Plan, o *Operators) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.plans[hash]
	if p == nil || p.plan != plan {
		return
	}
	for _, random := range c.plans {
		if c.idle < maxIdle {
			break
		}
		c.idle, random.idle = c.idle-len(random.idle), nil
	}
	p.idle, c.idle = append(p.idle, o), c.idle+1
}
