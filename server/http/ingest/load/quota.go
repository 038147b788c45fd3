package load

import (
	"errors"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// A sender repeats its request for as long as a table is full, and some points would get a new row each time. So the
// quotas are checked before anything is stored, and a request that has passed may exceed them.
//
// Only writing shows which partitions get rows, and which tables a trigger fills. If one of those is full, the request
// fails too, unless it has already stored points that would be doubled. Then the points without room are rejected.

// checkQuotas returns an error if one of the plans' tables is full. It sets admitted, mayDouble and isSerial.
func (l *loader) checkQuotas(plans []*plan) error {
	view, hasOtherQuotas := l.view(), false
	l.admitted, l.mayDouble = map[schema.TableID]bool{}, l.batch.HasServerTimes
	for _, p := range plans {
		t := p.target
		// A unique index does not find a row by NULL.
		l.mayDouble = l.mayDouble || p.key == nil || slices.ContainsFunc(p.key, func(i int) bool { return !t.Columns[i].NotNull && i != p.time })
		// A role that may not insert must get that error instead.
		if t.MaxSize > 0 && l.mayInsert(t) {
			if err := l.session.CheckQuota(t); err != nil {
				return err
			}
			l.admitted[t.ID] = true
		}
		hasOtherQuotas = hasOtherQuotas || slices.ContainsFunc(view.WithPartitions(t), func(each *schema.Table) bool {
			return len(each.Triggers) > 0 || each.MaxSize > 0 && !l.admitted[each.ID]
		})
	}
	l.isSerial = l.mayDouble && hasOtherQuotas
	return nil
}

func (l *loader) mayInsert(t *schema.Table) bool {
	have, _ := privilege.Rights(l.view(), l.role, privilege.Table(t))
	return have&schema.Insert != 0
}

// isAdmitted reports whether the request may exceed the quota of a table.
func (l *loader) isAdmitted(t *schema.Table) bool { return l.admitted[t.ID] }

// isFullTooLate reports whether err says that a table is full, when a retry would double stored points.
func (l *loader) isFullTooLate(err error) bool {
	e, ok := errors.AsType[*sqlerr.Error](err)
	if !ok || e.Code != sqlerr.ConfigurationLimitExceeded || e.Table == "" {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mayDouble && l.result.Stored > 0
}
