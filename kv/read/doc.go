// Package read is the contract between the code that scans tables and its callers. A Spec says what
// to read. A Scan divides that work among Readers, and a Reader returns Morsels, whose columns are
// decoded on demand.
//
// On the node that stores the rows, a scan is divided into Units, and a Source reads them. Each way
// of reading is one Source. docs/storage.md lists the sources and says when each is chosen.
//
// Package txn opens scans. The implementations are in kv/internal: localscan, colscan and remotescan.
package read
