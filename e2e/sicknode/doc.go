// Command sicknode runs a node whose disk and clock a test can break, without root. It takes the
// arguments of "fasti start", and watches a file whose name is that of the data directory plus ".fault".
// The file holds one of these words, or is missing:
//
//	stalled  everything but reads waits until the fault ends
//	slow     each sync takes 300 ms longer
//	full     the disk reports that it is nearly full
//	ahead    the clock is a year ahead
//	behind   the clock is a year behind
//
// A file with the suffix ".clock" holds two numbers of nanoseconds: how far the clock is ahead, and for how
// long the machine has slept.
//
// The faults spare etcd, which opens its files and reads the clock by itself. The environment variable
// TEST_DIRECTORY, a size such as 16KiB, bounds the memory of kv/storage/directory.
//
// With --embedded the node runs through package embedded instead, and has none of these faults.
package main
