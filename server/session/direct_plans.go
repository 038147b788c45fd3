package session

import (
	"sync"

	"github.com/dejaq/fasti/server/settings"
	"github.com/dejaq/fasti/sql/parse"
)

// An HTTP request has its own session, and runs a few short statements that take longer to plan than
// to run. Its plans are therefore passed on to later requests. Sessions are not, so every request
// still logs in and has its privileges checked, and an idle client holds no connection.

// maxPooledPlans bounds the statements of a PlanPool. The plan of each has at most idlePlan bytes.
const maxPooledPlans = 128

// PlanPool holds the statements that Direct sessions of one Engine have finished. A statement belongs
// to one session at a time. The zero value is ready, and it is safe for concurrent use.
type PlanPool struct {
	mu    sync.Mutex
	idle  map[pooledKey][]*statement
	count int
}

// pooledKey lets a statement pass only between sessions with equal settings, which include the
// roles. The planKey covers everything else that its plan depends on.
type pooledKey struct{ database, settings, text string }

func (p *PlanPool) take(key pooledKey) *statement {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.takeLocked(key)
}

func (p *PlanPool) takeLocked(key pooledKey) (st *statement) {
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

func (p *PlanPool) put(key pooledKey, st *statement) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.idle == nil {
		p.idle = map[pooledKey][]*statement{}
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

// planSharing connects a session to a PlanPool, for as long as its settings are values.
type planSharing struct {
	pool        *PlanPool
	values      *settings.Values
	fingerprint string
}

// SharePlans makes Rows, Scan and Copy take their plans from a pool, and leave them there.
func (d *Direct) SharePlans(pool *PlanPool) {
	d.sharing = planSharing{pool, d.s.vars.Values(), d.s.vars.Fingerprint()}
}

func (d *Direct) takeStatement(text string) (*statement, error) {
	if sh := &d.sharing; sh.pool != nil {
		if st := sh.pool.take(pooledKey{d.s.database, sh.fingerprint, text}); st != nil {
			st.plan.key.settings, st.plan.ran = sh.values, false
			return st, nil
		}
	}
	list, err := parse.Parse(text, d.s.parseOptions())
	if err != nil {
		return nil, err
	}
	return &statement{text: text, ast: list[0].AST, described: describeForStats(&list[0])}, nil
}

// releaseStatement passes on a statement that has succeeded. A trigger may have changed a setting or
// created a temporary table, and later plans are then of no use to other sessions.
func (d *Direct) releaseStatement(st *statement) {
	sh, p := &d.sharing, st.plan
	if sh.pool != nil && p != nil && p.key.settings == sh.values && !p.key.hasTemporary && p.size() <= idlePlan {
		sh.pool.put(pooledKey{d.s.database, sh.fingerprint, st.text}, st)
	}
}
