// Package layout computes where a table's rows and keys belong, and in which order rows are stored.
// Everything here depends only on the table's descriptor, so writes, scans and the sealer get the
// same answers on every node. The answers are part of the storage format and must not change.
//
// A row belongs to a Place: a time slice and a partition. A place has one shard, and more with
// higher overflow numbers once that shard is full. Each primary key is checked for uniqueness in one
// shard, its uniqueness shard. That shard holds either the row or a forwarding entry that names the
// row's shard.
package layout
