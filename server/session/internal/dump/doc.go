// Package dump serves the COPY statements that name no table of a user. fasti backup and fasti restore
// send the steps of their protocol that way; package backup describes it. pg_dump uses two such
// relations to carry what is not in the catalog: the frozen rows of continuous aggregates, and the jobs
// of add_job.
package dump
