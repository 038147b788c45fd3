package replica

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// checkBytes is how much of a log Check reads at a time.
const checkBytes = 4 << 20

// Check verifies the groups in a log store and a data store, which must not be in use. It reads each
// log from end to end, and checks that the log fits the group's applied state. It calls report for each
// inconsistency. It returns the groups that have a log here, and the number of their entries.
func Check(log *raftlog.Store, data *store.Store, report func(error)) (groups []schema.GroupID, entries uint64, err error) {
	ids := log.Groups()
	for _, id := range ids {
		if replica, _, err := raftlog.Replicas(log, id); err == nil && replica == 0 {
			continue // removed; the next start deletes any data that is left
		}
		groups = append(groups, id)
		n, err := checkGroup(log, data, id)
		if err != nil {
			report(fmt.Errorf("group %d: %w", id, err))
		}
		entries += n
	}
	held, err := groupsIn(data)
	if err != nil {
		return nil, 0, err
	}
	known := map[schema.GroupID]bool{}
	for _, id := range ids {
		known[id] = true
	}
	for _, id := range held {
		if !known[id] {
			report(fmt.Errorf("group %d has data and no log", id))
		}
	}
	return groups, entries, nil
}

// groupsIn returns the groups that have a key in the data store.
func groupsIn(s *store.Store) (ids []schema.GroupID, err error) {
	it, err := s.NewIter(nil)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for ok := it.First(); ok; {
		if len(it.Key()) < 5 {
			return nil, fmt.Errorf("replica: key %x of no group", it.Key())
		}
		id := schema.GroupID(binary.BigEndian.Uint32(it.Key()))
		ids = append(ids, id)
		_, next := keys.GroupBounds(id)
		ok = it.SeekGE(next)
	}
	return ids, it.Error()
}

// checkGroup returns how many entries the log of a group has.
func checkGroup(log *raftlog.Store, data *store.Store, id schema.GroupID) (entries uint64, err error) {
	boot := &raftlog.Batch{}
	l, err := raftlog.Open(log, id, 0, boot, 0, nil)
	if err != nil {
		return 0, err
	}
	if !boot.Empty() {
		return 0, errors.New("the log has no beginning")
	}
	m, err := newMachine(id, data, raftlog.BootIndex, raftlog.BootTerm)
	if err != nil {
		return 0, err
	}
	if err := m.close(); err != nil {
		return 0, err
	}
	first, last := l.First(), l.Last()
	if m.applied+1 < first {
		return 0, fmt.Errorf("the data is at index %d, the log begins at %d: %w", m.applied, first, ErrDataBehindLog)
	}
	if m.applied > last {
		return 0, fmt.Errorf("the data is at index %d, the log has entries %d to %d", m.applied, first, last)
	}
	term, err := l.Term(first - 1)
	if err != nil {
		return 0, err
	}
	for at := first; at <= last; {
		es, err := l.Entries(at, last+1, checkBytes)
		if err != nil {
			return entries, err
		}
		for _, e := range es {
			if e.GetTerm() < term {
				return entries, fmt.Errorf("entry %d has term %d behind one of term %d", e.GetIndex(), e.GetTerm(), term)
			}
			term = e.GetTerm()
			if len(e.Data) > 0 && e.GetType() == 0 {
				if _, _, _, _, err := decodeHeader(e.Data); err != nil {
					return entries, fmt.Errorf("entry %d: %w", e.GetIndex(), err)
				}
			}
		}
		at += uint64(len(es))
		entries += uint64(len(es))
	}
	if hard := l.Hard.GetTerm(); hard < term {
		return entries, fmt.Errorf("the log has term %d, its last vote term %d", term, hard)
	}
	return entries, nil
}
