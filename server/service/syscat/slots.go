package syscat

import (
	"github.com/dejaq/fasti/kv/cluster/feed"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/value"
)

const slotColumns = "slot_name name, database name, state text, node_id int4, confirmed_at timestamptz, bytes int8, limit_used float8, lost_because text"

// slotSources are PostgreSQL's views of replication slots.
func slotSources() map[string]source {
	return map[string]source{
		"pg_replication_slots": eachSlot("", func(r *Reader, e *emitter, s *feed.Slot) {
			usage, isLost, position := r.Feeds.Usage(r.q.Go, *s), s.LostBecause != "", value.LSNDatum(s.Position)
			status := "reserved"
			if isLost {
				status = "lost"
			} else if usage.IsAtRisk() {
				status = "extended"
			}
			e.add(s.Name, "pgoutput", "logical", uint32(s.Database), r.databaseOfSlot(s), s.IsTemporary, s.IsActive(), orNull(!s.IsActive(), number(s.Holder.PID)),
				nil, nil, orNull(isLost, value.LSNDatum(s.RestartPosition())), position, status, orNull(isLost, number(usage.Limit-usage.Bytes)), false,
				nil, nil, false, valueIf(isLost, "wal_removed"), false, false)
		}),
		"pg_stat_replication": eachSlot("pid usesysid usename application_name backend_start client_addr state sent_lsn write_lsn flush_lsn replay_lsn sync_priority sync_state", (*Reader).addSender),
	}
}

func eachSlot(columns string, add func(*Reader, *emitter, *feed.Slot)) source {
	return source{columns: columns, live: true, rows: func(r *Reader, e *emitter) error {
		slots, err := r.Feeds.List(r.q.Go)
		for i := range slots {
			add(r, e, &slots[i])
		}
		return err
	}}
}

func (r *Reader) databaseOfSlot(s *feed.Slot) any {
	if o := r.view.ObjectByID(s.Database); o != nil {
		return o.Name
	}
	return nil
}

// addSender adds a row of pg_stat_replication. Other nodes know only the confirmed position, so all columns show that.
func (r *Reader) addSender(e *emitter, slot *feed.Slot) {
	if !slot.IsActive() {
		return
	}
	for _, s := range r.sessions() {
		switch role, at := r.roleNamed(s.User), value.LSNDatum(slot.Position); {
		case s.PID != slot.Holder.PID || !s.IsReplication || !role.ok():
		case !r.watches(s.User):
			e.add(s.PID, role.oid("oid"), s.User, s.Application, nil, nil, nil, nil, nil, nil, nil, nil, nil)
		default:
			var from any
			if s.Client.IsValid() {
				from = value.InetOf(s.Client.Addr()).Datum()
			}
			e.add(s.PID, role.oid("oid"), s.User, s.Application, timestamp(s.Start), from, "streaming", at, at, at, at, 0, "async")
		}
	}
}

// addSlot adds a row of fasti.slots.
func (r *Reader) addSlot(e *emitter, s *feed.Slot) {
	usage := r.Feeds.Usage(r.q.Go, *s)
	e.add(s.Name, r.databaseOfSlot(s), s.State(usage), orNull(!s.IsActive(), number(s.Holder.Node)), timestamp(feed.TimeOf(s.Position)),
		usage.Bytes, vector.FloatDatum(usage.Share()), textOrNil(s.LostBecause))
}
