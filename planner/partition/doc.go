// Package partition interprets the descriptors of PostgreSQL's declarative partitions. It finds the
// partition of a row, prunes partitions by conditions on the keys, and prints bounds as SQL.
//
// # Design
//
// A partition is an ordinary table whose descriptor names its parent and its bound. The parent
// stores no rows. Attaching, detaching and dropping a partition therefore move no data.
//
// A statement is bound against the parent, as against any table. planner/rules then replaces each
// scan of the parent by scans of the partitions that may have matching rows. executor/operator/write passes
// each new row to the partition that its key selects, and each stored row to the partition that its
// locator names.
//
// Checks, keys, indexes and row triggers of the parent are copied into the partitions, so a direct
// write obeys them too. A copy is recognized by its name, or for an index by its definition. Foreign
// keys are not copied, because a row that moves between partitions must count as updated, and not
// as deleted. The writer of a partition watches the foreign keys of its ancestors instead.
//
// Writers lock only the partitions that they write. DDL that changes what a partition may hold must
// therefore store that partition's descriptor too, which waits for its writers and replans them.
package partition
