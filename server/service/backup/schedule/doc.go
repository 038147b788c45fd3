// Package schedule stores a cluster's backup schedule, and starts its runs on the manager. The node
// supplies the work itself, which is that of fasti backup (package archive). Start times and the
// history of runs follow the rules of package jobs.
//
// # Storage
//
// The key /backup of the metadata store holds a [Schedule], as JSON in a record (schema.AppendRecord)
// of version 1. It is not part of the catalog, so no backup or dump contains it, and a restored copy
// never touches the original's place. It holds no credentials: each node has those in its environment.
//
// # Copies
//
// The image of a disk has the cluster's ID and its schedule. So each run leaves a random token in the place, after
// storing it in the schedule, and fails if it finds one that the schedule lacks.
//
// # Failover
//
// A run has four fenced writes: at its start, for its token, between the backup and the prune, and at its end. A
// new manager repeats a run that has not ended, which resumes the backup. A former manager may still
// finish the backup or the prune that it has begun, which package archive tolerates, but it begins
// neither.
package schedule
