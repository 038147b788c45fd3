// Package due notifies the listeners of the channel <table>_due when rows of a table with the option
// due_column fall due. It also tells package expiry which tables have expired rows.
//
// Such a table has an index on its due time and its due_by value, in either order, whose entries are stored
// in the shards of their rows. That is the option's own index, or the one from which consumers lease
// (schema.Table.DueSubstitute). A node runs one timer for each of these tables that has a listener, in each
// group that it leads and that has shards of the table. A timer reads only index entries, and keeps
// nothing on disk. While it waits, it is just an entry in the timer heap of Go's runtime. Timers
// start and stop on events: a change of the catalog, of the listeners or of a leader, or a table's
// first entry in a group. So an idle table costs no goroutine and no CPU time.
//
// # The timer
//
// The entries of a run are sorted by time. A run is a shard, or one due_by value in it if the index begins
// with that value. So the timer's heap holds just one time for each run: the time of its next entry. The timer
// sleeps until the earliest one. Then it reads the entries that have fallen due, notifies, and seeks the next
// entry of those runs. Its memory and its work for a wake-up therefore do not depend on how many rows are
// waiting. Beyond maxSpans runs, neighbouring values share one time, and a wake-up visits them all (schedule.go).
//
// The group's applier reports each new entry (replica.Group.WatchIndexes). An entry in the future moves
// the time of its run forward if necessary. An entry that is already due is looked up at once.
//
// The timer does not track the entries that are removed. Instead it reads the clock first, then takes a timestamp,
// passes the read barrier, and notifies only for entries that exist at that timestamp. A
// notification thus comes only when some node has reached the due time, and never for a row that was
// moved or deleted before that.
//
// # Reminders
//
// A consumer can be notified and still not get the row, for two reasons. A reminder then announces
// the row again if it is still there. Reminders run every remindEvery, but only while one of the
// reasons may hold, so a backlog that nobody touches causes none.
//
// First, the row may not be due yet by the clock of the consumer's node. The timer therefore
// announces a row when the fastest clock of the cluster reaches its time, and repeats that until the
// slowest clock has passed it (remind.go). With synchronized clocks, that is one repetition.
//
// Second, another transaction may have locked the row, and then leave its due time as it is. The
// group reports each row lock. The timer lists the row until a commit removes its index entry, which
// is what a lease does. Otherwise the timer waits until the row is free and looks it up (locked.go).
// Of locks that it cannot list, it knows only the transaction, and catches up when that releases any.
//
// A timestamp column of a table without a time_zone gets further announcements, for consumers in other zones (zones.go).
//
// # Catching up
//
// A timer that starts announces every due_by value that has a due row, and it does so again after
// each LISTEN. This covers a listener that reconnects, a new leader, and any failure of a timer,
// which is simply replaced. Catching up runs in a second goroutine, so that a large backlog does not
// delay the rows that fall due meanwhile.
//
// The first catch-up reads all due entries. The timer then knows which values can have due rows,
// because it has announced each of them, and a later catch-up stops as soon as it has found those.
//
// # Expired rows
//
// A ttl_column has the same kind of index. Removal need not be punctual, so there is no timer. The
// leader keeps only the earliest time of the index, and Service.Expired compares it with the clock.
//
// # Why the timers use an index
//
// The index is the only durable state, so a new leader needs no handover. The memory and the
// recovery time of a timing wheel would grow with the backlog, and polling is either late or
// costly. The price is a timestamp and a read barrier for each wake-up. A table without an index
// for its leases also pays two index writes for each change of a due time.
package due
