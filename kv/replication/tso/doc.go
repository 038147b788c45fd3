// Package tso is the timestamp oracle. It hands out the timestamps that order commits and reads.
// With each timestamp it returns a metadata revision, and the caller must use metadata that is at
// least that new.
//
// A timestamp has 64 bits: 46 bits of milliseconds since the Unix epoch and an 18-bit counter. It
// follows the wall clock so that people and retention can interpret it, but the order of
// transactions does not depend on the clock being right. Timestamps lag behind the clock for up to 90 seconds while a
// large commit writes its rows (booking.go). They stay ahead of a clock that is
// set back (timeline.go). So never date anything by a timestamp, and let Before find the timestamp of a time.
//
// The oracle runs on the leader of the system group. That group stores a bound, and every timestamp
// handed out so far is below the bound. A new leader starts at the stored bound, raises it with a
// log entry, and then hands out timestamps below the new bound from memory:
//
//	used by earlier terms │ used by this term │ available, about 3 s │ not yet allowed
//	──────────────────────┴───────────────────┴──────────────────────┴────────────────▶
//	               bound at election         next                  bound
//
// Only a request for timestamps raises the bound, so an idle node writes nothing. Under load the
// bound is raised in the background before it is reached.
//
// # Invariants
//
//   - T1: no timestamp is handed out twice, across all terms and restarts.
//   - T2: a call that begins after another call has returned gets greater timestamps.
//   - T3: if AdvanceMeta(rev) returned before some timestamp was reserved, every greater timestamp
//     comes with a revision of at least rev.
//   - T4: Now never returns a booked timestamp (booking.go), and a new term starts above all bookings.
//   - T5: a call that begins after the fencing of a coordinator was announced gets timestamps above that
//     coordinator's bookings.
//
// # Concurrency
//
// An Oracle is safe for concurrent use. On a single node, Now is one compare-and-swap
// unless there are bookings.
package tso
