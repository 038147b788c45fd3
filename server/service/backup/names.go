package backup

import (
	"sync"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/value"
)

// LenientNames reads the values of regclass and similar types during a restore. A value may name a
// temporary table or an overloaded function, and must not keep the rows from being restored. It
// then gets a number that no object has, like a value whose object has been dropped.
type LenientNames struct {
	value.Names
	// Unresolved returns an unused ID for a name that could not be looked up. It is called once for
	// each name, so that values which were equal or distinct stay so.
	Unresolved func(cause error) (schema.ObjectID, error)

	mu sync.Mutex
	// numbers has at most one entry for each object that the backup's cluster had.
	numbers map[string]schema.ObjectID
}

// NameOID implements value.Names.
func (n *LenientNames) NameOID(reg types.ID, name string) (uint32, error) {
	oid, cause := n.Names.NameOID(reg, name)
	if cause == nil {
		return oid, nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.numbers == nil {
		n.numbers = map[string]schema.ObjectID{}
	}
	var err error
	if n.numbers[name] == 0 {
		n.numbers[name], err = n.Unresolved(cause)
	}
	return uint32(n.numbers[name]), err
}
