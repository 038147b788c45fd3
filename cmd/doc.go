// Package cmd is the folder of the programs, and the clients among their commands.
//
// The code in this folder may touch everything.
//
//   - internal/textfile, internal/workbook: the readers of CSV and JSON files with their encodings, and
//     the one that wraps excelize.
//   - internal/load, internal/export: fasti import and fasti export, which are clients of the
//     server.
//   - internal/unarchive: fasti restore from the archive of a table.
//   - internal/connstring: connection strings, with the options of libpq that pgx lacks.
//   - internal/migrate: fasti migrate, a client of both servers.
//   - internal/demo: fasti demo, with the embedded sample flights and a queue that is in use.
//   - internal/gcpace: paces the garbage collector, so that a full cache does not double a node's
//     memory.
//   - fasti: the command line, on cobra, with one file for each command. deploy/ has the files for
//     packages, Compose and Kubernetes.
//   - broker: an example: a small message broker on server/embedded, alone or as a cluster of
//     processes.
package cmd
