// Package batch lets concurrent callers share one call to another node.
//
// A message costs several times as much processor time as a read by key, mostly because it wakes a
// thread on each side. So a Queue has one call on its way, and the callers that arrive meanwhile share
// the next one. A caller that is alone sends at once, and nobody waits for a timer.
//
// A batch is closed before it is sent. Its call therefore begins after each of its callers did, and
// whatever the answer confirms, it confirms for all of them.
//
// The queue has no goroutine of its own: one of a batch's callers sends it.
package batch
