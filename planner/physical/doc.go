// Package physical defines the physical plan, which the planner produces and the executor runs. A
// plan is plain data. It has no pointers into the session and can be serialized (Encode, Decode).
// The current time, the parameters and the settings are supplied each time the plan runs.
package physical
