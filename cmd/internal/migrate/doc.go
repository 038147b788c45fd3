// Package migrate copies one database from PostgreSQL or TimescaleDB into Fasti. It is a client of
// both servers.
//
// The schema becomes a list of steps. They come from pg_dump's archive, and from the source's
// catalogs for roles and for TimescaleDB's objects. A trial runs all steps in a transaction that it
// rolls back, so this package needs no list of what Fasti supports.
//
// The rows of a table are read in pieces, and each piece is committed in batches. Every step and
// every batch commits together with its record in a journal on the target. A resumed run has a new
// snapshot of the source, so it reads the recorded rows again and keeps only those whose checksum
// still matches. The result is always the snapshot of the run that verifies it.
//
// The verification compares the target with the checksums of what was read, and with counts that
// the source makes in another way. Anything that would lose or change data is a refused step, so it
// needs the user's consent; a note never reports such a thing.
//
// The journal also says how to take each step back, for the objects that the source changes or drops
// (undo.go). stage.go lists the states of a migration and their transitions. Whenever a statement of the
// source waits for us, we give way and resume (giveway.go).
//
// # Following
//
// A migration that follows its source works in rounds. Each round opens new connections and takes a
// snapshot at a known position in the source's log. It applies the stream of changes exactly up to that
// position. It then copies the tables that the stream does not cover, as a resumed run does. The code
// calls these steps settling.
//
//   - A followed table equals the source's table at the position in the journal. A batch of changes
//     commits together with its position, and the source learns the position only afterwards.
//   - Every other table is stale. Its changes are ignored, and the next round copies it.
//   - A table becomes stale when the stream cannot vouch for it: the slot is lost, DDL may have changed
//     its rows, a change does not fit the target's rows, or its checksum differs.
//   - A hypertable is followed or stale for each range of time, as chunks.go explains.
//   - A table is published only while that cannot make a write on the source fail.
package migrate
