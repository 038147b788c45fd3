package rowstore

import (
	"sync"

	"github.com/dejaq/fasti/meta/schema"
)

// maxScannedTables bounds scanCounts, which forgets all tables when it is full.
const maxScannedTables = 4096

// scanCounts has the number of rows that scans have read one by one, for each table in each group. The
// sealer decides by that whether a columnar copy of a large table would pay.
type scanCounts struct {
	mu   sync.Mutex
	rows map[tableIn]int64
}

type tableIn struct {
	group   schema.GroupID
	storage schema.TableID
}

// CountScanned notes that a scan has read so many rows of a table in a group.
func (s *Store) CountScanned(g schema.GroupID, storage schema.TableID, rows int) {
	c := &s.scanned
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.rows == nil || len(c.rows) == maxScannedTables {
		c.rows = map[tableIn]int64{}
	}
	c.rows[tableIn{g, storage}] += int64(rows)
}

// ScannedRows returns the sum of CountScanned since the last ForgetScans.
func (s *Store) ScannedRows(g schema.GroupID, storage schema.TableID) int64 {
	s.scanned.mu.Lock()
	defer s.scanned.mu.Unlock()
	return s.scanned.rows[tableIn{g, storage}]
}

// ForgetScans sets ScannedRows back to 0.
func (s *Store) ForgetScans(g schema.GroupID, storage schema.TableID) {
	s.scanned.mu.Lock()
	defer s.scanned.mu.Unlock()
	delete(s.scanned.rows, tableIn{g, storage})
}
