// Package roundtrip checks that the copies of a server equal the original.
//
// Check copies all databases and roles in two ways, with fasti backup and with pg_dumpall, which
// runs pg_dump for each database. It restores each copy into a new node in memory. It then compares
// facts: lines of text that each describe one definition, table option, privilege or row. The facts
// come from the system catalogs and not from a second dump, because a second dump would repeat the
// omissions of the first.
//
// The comparison leaves out what the manual says a copy does not keep: temporary objects, the exact
// position of a sequence in a backup, and the schedules of jobs and the stored rows of materialized
// views in a dump.
//
// Samples has values of every type, for the tests of other copies.
package roundtrip
