package session

import "github.com/dejaq/fasti/planner"

// cacheKind groups the entries of a planMemory that become useless together.
type cacheKind uint8

const (
	// notCached is for statements that are not kept after they have run.
	notCached cacheKind = iota
	cachedPrepared
	cachedInternal
	cachedProgram
	// The remaining kinds are for the statements of functions, of DO, and of PL/pgSQL's EXECUTE.
	cachedFunction
	cachedBlock
	cachedDynamic
	cacheKinds
)

// planMemory bounds what a session keeps only to save time: plans, and the programs and syntax trees
// of functions. It never fails a statement. Instead it makes the owners of entries forget them.
type planMemory struct {
	quota   quota
	entries [cacheKinds]map[any]cacheEntry
	bytes   [cacheKinds]int64
}

type cacheEntry struct {
	bytes  int64
	forget func()
}

// add charges an entry in place of any other with the same key. It calls forget when the entry is
// removed, which is at once if it cannot fit.
func (m *planMemory) add(kind cacheKind, key any, bytes int64, forget func()) {
	const entryBytes = 512 // the entry, and the struct that owns it
	bytes += entryBytes
	m.remove(kind, key)
	for !m.quota.grow(bytes) {
		if bytes > m.quota.limit || !m.evict() {
			forget()
			return
		}
	}
	if m.entries[kind] == nil {
		m.entries[kind] = map[any]cacheEntry{}
	}
	m.entries[kind][key] = cacheEntry{bytes, forget}
	m.bytes[kind] += bytes
}

// evict removes a random entry of the kind that has the most bytes, and reports whether there was
// one. A random choice needs no bookkeeping when a plan is used.
func (m *planMemory) evict() bool {
	largest := notCached
	for kind := range cacheKinds {
		if m.bytes[kind] > m.bytes[largest] {
			largest = kind
		}
	}
	for key := range m.entries[largest] {
		m.remove(largest, key)
		return true
	}
	return false
}

func (m *planMemory) remove(kind cacheKind, key any) {
	if e, ok := m.entries[kind][key]; ok {
		delete(m.entries[kind], key)
		m.bytes[kind] -= e.bytes
		m.quota.grow(-e.bytes)
		e.forget()
	}
}

func (m *planMemory) removeAll(kinds ...cacheKind) {
	for _, kind := range kinds {
		for key := range m.entries[kind] {
			m.remove(kind, key)
		}
	}
}

// size estimates the bytes of a plan, together with the operators or programs that are made of it.
func (p *plan) size() int64 {
	if p.bytes == 0 {
		p.bytes = 2*sizeOf(p.Prepared) + sizeOf(p.key.settings)
	}
	return p.bytes
}

// treeSize estimates the bytes of the syntax tree.
func (st *statement) treeSize() int64 {
	if st.treeBytes == 0 {
		st.treeBytes = sizeOf(st.ast)
	}
	return st.treeBytes
}

// chargePlan charges the plan of a statement that s keeps. That may evict the plan at once.
func (st *statement) chargePlan(s *Session) {
	p := st.plan
	if p == nil || st.kind == notCached {
		return
	}
	p.isCharged = true
	s.plans.add(st.kind, st, p.size(), func() {
		p.isCharged = false
		delete(s.resting, p.Prepared)
		switch {
		case st.plan != p: // it has been replaced
		case st.at.IsZero():
			st.plan = nil
		default:
			// The next plan of a prepared statement must have the columns that the client knows.
			st.plan = &plan{Prepared: &planner.Prepared{Fields: p.Fields, DDL: p.DDL}}
		}
	})
}
