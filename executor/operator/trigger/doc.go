// Package trigger fires the triggers of tables and views.
//
// Each write operator has a Set with the triggers that its statement can fire. The Set calls BEFORE
// and INSTEAD OF triggers at once, and records the events for AFTER triggers in the session's Queue.
// The session fires those events when the statement and its referential actions are over. Events of
// deferred constraint triggers move from there to a list that is fired before the commit.
//
// A trigger function runs statements of its own, so the Queue keeps a stack of statements. A
// statement that fails or restarts discards its events.
//
// The events of a statement move to a temporary file when there are many. Transition tables and
// deferred events stay in memory, and are bounded by max_query_memory.
//
// Everything here belongs to the goroutine of its session.
package trigger
