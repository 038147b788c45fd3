// Package clock keeps one node's wrong clock from deleting a cluster's data.
//
// Retention, row expiry and the removal of old versions all go by the time of one node. Each node
// therefore asks the others for their clocks once a second, and carries their answers forward on its
// monotonic clock. While its own clock is far from the median, it uses the median instead. So a jump of
// its own clock takes no effect even before the next comparison.
//
// Of an even number of clocks the earlier median decides about deleting, which can be made up for later.
// A node that hears no other node of its cluster deletes nothing by age.
//
// A node without others has only its uptime, which counts sleep too, and the time that it stored when it ran
// last. It follows a step backward at once, and a step forward only after [Probation] or [Clock.Confirm] (trust.go).
// Such a doubt delays the background jobs that delete by age. It stops a statement only beyond [MaxHoliday].
// Timestamps follow [Clock.Steady], but never a step backward; see package tso.
//
// # Format
//
// A request is the sender's node ID as a uvarint and its time as a varint of µs since the Unix epoch.
// The answer has the same form.
package clock
