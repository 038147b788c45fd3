// Package copies decides whether a reader may use a copy of a shard's rows.
//
// Segments, position lists, summaries, heads and cached changes are all made from a shard as of one
// commit, and carry its timestamp. A copy that is wrongly taken for current hides rows. So only this package
// compares those timestamps with the shard's newest commit and with the reader's timestamp, and a test in
// e2e/layering fails for a comparison elsewhere.
//
// A Shard is a shard as one reader sees it, and has one method for each kind of copy (rules.go). Those
// methods neither allocate nor lock. The newest commits come from Facts, which is all that the readers of
// copies know of Raft. A head also follows the later commits, through a Tail.
//
// # Why equal timestamps are enough
//
// Commits are applied out of order. But the maker of a copy has passed a read barrier at or above the
// commit that it stamps on the copy, so every commit that is applied later has a greater timestamp. A
// reader asks for the newest commit after its own barrier, so that commit is not older than any that it sees.
//
// # Adding a kind of copy
//
// Give Shard a method with the rule, and write a reader that calls it. Test the reader on package
// readtest, which needs no cluster. If the copy stores its timestamp in a field, list that in
// e2e/layering/copies_test.go.
package copies
