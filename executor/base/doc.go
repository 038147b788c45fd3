// Package base is the folder of the operator interface, and the data structures that operators share.
//
// The code in this folder may touch memory and temporary files.
//
//   - op, spool: the operator interface, memory accounting and cancellation; temporary files.
//   - hash: hash tables.
//   - keyfilter: passes the keys of a hash join to the scans below it.
//   - shortcut: the table of what each feature of a table demands of a write, which decides the
//     shortcuts that the write may take.
package base
