// Package jobs schedules the background jobs of tables: retention, packing and the refresh of
// continuous aggregates. Package planner/policy says which jobs a table has.
//
// Every coordinator has a Scheduler, but only the manager's runs the jobs of permanent tables. The
// jobs of a temporary table run on the node of its session. Jobs of one kind run one after another,
// and different kinds run concurrently, so that a long refresh does not delay retention. A run that
// turns out to be slow goes on beside the next ones of its kind (dispatch.go).
//
// # Failover
//
// The manager stores each job's Status in the metadata store under /job/<id>, as JSON in a record
// (schema.AppendRecord) of version 1. A new manager continues from there, and every node reads the
// statuses from there for the system views. A run that was interrupted, or whose status was not
// stored yet, is repeated. An old manager may still be finishing a run at that time, so a job must
// tolerate running twice at once. The store refuses the old manager's writes of statuses.
package jobs
