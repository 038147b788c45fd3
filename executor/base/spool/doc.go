// Package spool stores rows in temporary files for operators that exceed their memory.
//
// A Dir is the node's directory of temporary files, and a Space is one statement's quota in it. A
// File is a sequence of batches that is written once and can then be read by any number of Readers.
// It holds blocks in the column stream format (kv/column/vector/stream.go), written PieceSize bytes at a
// time.
//
// A file is unlinked as soon as it is created, so it disappears when it is closed or the process
// ends. A File that stays smaller than PieceSize is kept in memory.
//
// # Errors
//
//	53100 (disk_full)                      the disk is full
//	53400 (configuration_limit_exceeded)   the statement has exceeded its quota
//	58030 (io_error)                       any other failure of the file system
//	XX001 (data_corrupted)                 a block has the wrong checksum
//
// # Concurrency
//
// A Dir or a Space may be shared. A File belongs to its writer until Finish. After that its Readers
// may run concurrently, each on one goroutine.
package spool
