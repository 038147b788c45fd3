// Package recovery turns the data directories that are left of a cluster into a cluster of one node,
// after the majority was lost or all addresses have changed. docs/recovery.md describes it for
// operators.
//
// # Steps
//
//  1. Survey (survey.go). The directories are locked and read through an overlay, so nothing in them
//     changes. The plan takes the most recent copy of the metadata and of each group, and applies
//     their whole logs. It settles prepared transactions from the evidence that survives.
//  2. Report (report.go). The operator learns what may be missing, and decides.
//  3. Build (build.go). A new data directory is staged inside the target. The target's own files of
//     rows are hard links, so only the groups of other directories take more space.
//  4. Repair (repair.go, lost.go, rebuild.go, sequences.go). A node without listeners runs on the staged
//     directory. It reconciles the shards with the metadata, and everything that is derived from
//     rows with the rows.
//  5. Commit. Package datadir replaces the target's content by the staged one, atomically.
//
// # Invariants
//
//   - R1: before step 5, no file of any directory is modified.
//   - R2: nothing that survives is above a counter of the new cluster. That holds for timestamps,
//     metadata revisions (and so coordinator epochs), node, replica and object IDs, and the values
//     of sequences in their columns. Revisions, object IDs and sequences also leave a gap for the
//     values that only the lost nodes knew.
//   - R3: a prepared transaction gets the same outcome in every group.
//   - R4: afterwards every index and key agrees with the rows of its table.
//   - R5: the new cluster has a new ID and a new secret, so no old member can connect to it.
//     Its node keeps a peer.Notice, by which old members learn that they must stop.
//
// # In a running cluster
//
// RecoverGroups (groups.go) is for a cluster that has lost the majority of only some data groups.
// Package rescue restarts those. The report and the repairs of tables are the same as above.
//
// # On a single node
//
// A node that runs alone is recovered from damaged files (single.go). Flipped bits are corrected in copies of
// their files. After any damage to the files of rows, all readable keys are copied into a new store, which
// then passes through the steps above as the only survivor (holes.go). The rows that only a corrected bit has saved
// are reported as doubtful, because wider damage can look like one bit. All that happens in the staged directory
// before the operator is asked, because only then is it known what is lost.
//
// # Why the result is a new cluster
//
// etcd's forced new cluster drops acknowledged entries that the member does not know as committed,
// cannot start from a learner, and reuses revisions. Forcing each group's members in place on
// several nodes has no single commit point, and leaves old members able to connect. The price is
// that one node needs space for all data, and the others join empty, even if only their addresses
// have changed.
package recovery
