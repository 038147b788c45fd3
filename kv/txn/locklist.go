package txn

import (
	"maps"
	"sync"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/live"
)

// This file lists locks for pg_locks. Nothing here affects which transaction gets a lock.

// TableLocks returns the table locks of this node's transactions, in no particular order.
func (db *DB) TableLocks() []tablelock.Entry {
	return db.tables.List(func(id live.LockID) bool { return id.Coordinator == db.self() && db.claims.isWanted(id.Number) })
}

// StrongLocks returns a number that grows whenever any node has held a table or a sequence against writers.
func (db *DB) StrongLocks() uint64 { return db.tables.Excluded.Now() }

// RowWaits returns the waits for rows in the groups that this node leads.
func (db *DB) RowWaits() []replica.WaitEdge { return db.opts.Host.RowWaits() }

// AdvisoryLock is an advisory lock that a session holds or waits for.
type AdvisoryLock struct {
	Key             AdvisoryKey
	Shared, Granted bool
}

// advisoryList records the advisory locks of a session. The leader cannot list them, because it
// knows only hashes of their keys. The list has its own mutex because Advisory.mu is held during a wait.
type advisoryList struct {
	mu      sync.Mutex
	session map[advisoryLock]struct{}
	// transaction has the level at which the transaction took each of its locks first.
	transaction map[advisoryLock]uint32
	wanted      advisoryLock
	waiting     bool
}

// List returns the session's locks, in no particular order. Any goroutine may call it.
func (a *Advisory) List() (list []AdvisoryLock) {
	s := &a.listed
	s.mu.Lock()
	defer s.mu.Unlock()
	for l := range s.session {
		list = append(list, AdvisoryLock{l.key, l.shared, true})
	}
	for l := range s.transaction {
		if _, listed := s.session[l]; !listed {
			list = append(list, AdvisoryLock{l.key, l.shared, true})
		}
	}
	if s.waiting {
		list = append(list, AdvisoryLock{s.wanted.key, s.wanted.shared, false})
	}
	return list
}

// request notes that the session asks for a lock, and whether it would wait for it.
func (s *advisoryList) request(l advisoryLock, waits bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wanted, s.waiting = l, waits
}

// answer notes the outcome of the last request.
func (s *advisoryList) answer(granted bool, level uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waiting = false; !granted {
		return
	}
	if s.session == nil {
		s.session, s.transaction = map[advisoryLock]struct{}{}, map[advisoryLock]uint32{}
	}
	if level == advisorySession {
		s.session[s.wanted] = struct{}{}
	} else if _, held := s.transaction[s.wanted]; !held {
		s.transaction[s.wanted] = level
	}
}

func (s *advisoryList) removeSessionLock(l advisoryLock) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.session, l)
}

// removeFrom removes the transaction's locks of a level and above.
func (s *advisoryList) removeFrom(from uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.transaction, func(_ advisoryLock, level uint32) bool { return level >= from })
}
