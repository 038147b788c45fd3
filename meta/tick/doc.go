// Package tick lets the periodic jobs of a node wake up together.
//
// Waking an idle Go process takes several context switches, and costs far more than the check that
// most jobs make. A node has about forty such jobs. With timers of their own they would wake it
// hundreds of times a second, so they all wait for multiples of their intervals on the wall clock.
//
// The wall clock only chooses the length of a pause, which is then measured by the monotonic clock.
// A wrong or jumping clock can therefore neither stop a job nor make it spin.
//
// The nodes of a cluster wake up together too. Raft's clock must not use Until or After, because
// followers that time out at the same instant split their votes.
package tick
