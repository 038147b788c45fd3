// Package service is the folder of background services, system catalogs and backups.
//
// The code in this folder may touch plans and kv, never sessions.
//
//   - stats: counts a node's statements, transactions and rows, for the metrics and
//     pg_stat_statements.
//   - vitals: keeps the last hour of a node's load, memory and disk space, for fasti.node_history.
//   - monitor: sessions, locks and sizes of the whole cluster; cancel requests between nodes.
//   - statistics: samples tables for the planner, in the background and for ANALYZE.
//   - clock: compares the clocks of the nodes, so that one wrong clock deletes no data.
//   - jobs: the scheduler of background jobs, and their stored statuses.
//   - notify: LISTEN and NOTIFY: carries notifications to the listeners on all nodes.
//   - due: the timers that notify listeners when rows fall due, and the watch for expired rows.
//   - backup/schedule: the stored backup schedule, and its runs on the manager.
//   - syscat: system catalogs and the fasti.* views.
//   - expiry: removes the expired rows of tables with a ttl_column.
//   - rollup: continuous aggregates: which stored rows are current, refreshes, and freezing before
//     slices are dropped.
//   - backup: the server's side of backups: the catalog and the versions of slices at a snapshot,
//     and the plan of a restore.
//   - backup/archive, backup/place: the client's side: the file format, with writing, pruning and
//     restoring; directories and S3 buckets, wrapping minio-go.
//   - slicearchive, slicearchive/shelf: writes the rows of slices to a place as Parquet before they
//     are dropped; the names of those files.
//   - kept: turns the storages that DDL ends into kept tables, and drops those later.
//   - sequence: values of sequences, which the manager hands out.
//   - verdict: says whether a point of a write request is stored, rejected, or to be sent again.
//   - disk: the watch on free disk space.
package service
