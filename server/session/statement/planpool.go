package statement

import (
	"sync"

	"github.com/dejaq/fasti/server/protocol/settings"
)

// An HTTP request has its own session, and runs a few short statements that take longer to plan than
// to run. Its plans are therefore passed on to later requests. Sessions are not, so every request
// still logs in and has its privileges checked, and an idle client holds no connection.

// maxPooledPlans bounds the statements of a PlanPool. The plan of each has at most idlePlan bytes.
const maxPooledPlans = 128

// PlanPool holds the statements that sessions of one Engine have finished. A statement belongs
// to one session at a time. The zero value is ready, and it is safe for concurrent use.
type PlanPool struct {
	mu    sync.Mutex
	idle  map[pooledKey][]*Statement
	count int
}

// pooledKey lets a statement pass only between sessions with equal settings, which include the
// roles. The planKey covers everything else that its plan depends on.
type pooledKey struct{ database, settings, text string }

func (p *PlanPool) take(key pooledKey) *Statement {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.takeLocked(key)
}

func (p *PlanPool) takeLocked(key pooledKey) (st *Statement) {
	list := p.idle[key]
	last := len(list) - 1
	if last < 0 {
		return nil
	}
	st, list[last] = list[last], nil
	if p.idle[key] = list[:last]; last == 0 {
		delete(p.idle, key)
	}
	p.count--
	return st
}

func (p *PlanPool) put(key pooledKey, st *Statement) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.idle == nil {
		p.idle = map[pooledKey][]*Statement{}
	}
	for random := range p.idle {
		if p.count < maxPooledPlans {
			break
		}
		p.takeLocked(random)
	}
	p.idle[key] = append(p.idle[key], st)
	p.count++
}

// PlanSharing connects a session to a PlanPool, for as long as its settings are values. The zero value
// shares nothing.
type PlanSharing struct {
	runner                *Runner
	pool                  *PlanPool
	values                *settings.Values
	database, fingerprint string
}

// Share connects the session to a pool.
func (ps *Plans) Share(pool *PlanPool) PlanSharing {
	r := ps.runner
	return PlanSharing{r, pool, r.Vars.Values(), r.database, r.Vars.Fingerprint()}
}

// Take returns a statement with the text that another session has planned, or nil.
func (sh *PlanSharing) Take(text string) *Statement {
	if sh.pool == nil {
		return nil
	}
	st := sh.pool.take(pooledKey{sh.database, sh.fingerprint, text})
	if st != nil {
		p := st.LastPlan
		p.key.settings, p.ran = sh.values, sh.runner.needsNoSession(p)
		if st.pooled != nil {
			sh.runner.Plans.reuse(p, *st.pooled)
			st.pooled = nil
		}
	}
	return st
}

// Release passes on a statement that has succeeded. A trigger may have changed a setting or
// created a temporary table, and later plans are then of no use to other sessions.
func (sh *PlanSharing) Release(st *Statement) {
	if p := st.LastPlan; sh.pool != nil && p != nil && p.key.settings == sh.values && !p.key.hasTemporary && p.size() <= idlePlan {
		if sh.runner.needsNoSession(p) {
			if o, ok := sh.runner.Plans.slotOf(p).take(); ok {
				st.pooled = &o
			}
		}
		sh.pool.put(pooledKey{sh.database, sh.fingerprint, st.Text}, st)
	}
}
