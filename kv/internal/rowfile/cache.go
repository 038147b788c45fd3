package rowfile

import (
	"errors"
	"sync"

	"github.com/cespare/xxhash/v2"

	"github.com/dejaq/fasti/kv/keys"
)

const (
	// minSlots and maxSlots bound the length of a table. The owner's commits wait while it is copied, which
	// must not take longer than some tens of milliseconds.
	minSlots, maxSlots = 512, 8 << 20
	// The free space of the disk is checked whenever a file has grown by spaceCheckBytes.
	spaceCheckBytes = 4 << 20
)

// ErrNoSpace says that the disk is too full for a cache.
var ErrNoSpace = errors.New("rowfile: the disk has no space to spare")

// Cache has copies of the rows of one shard.
type Cache struct {
	budget *Budget
	added  *batch // nil between a Flush and the next Add
	young  int    // a position in files

	// mu is held by readers, and by the owner while it changes the following fields.
	mu      sync.RWMutex
	table   table
	files   [2]*file // nil while they are empty
	longest int      // of all records
}

// batch has the records that Flush will append to the young file, and their slots.
type batch struct {
	records []byte
	slots   []slot
}

// batches are shared by all Caches, because the budget does not cover them.
var batches = sync.Pool{New: func() any { return new(batch) }}

// New returns an empty Cache, or nil if the budget or the disk has no room for another one.
func New(b *Budget) *Cache {
	if b.Memory()+minSlots*slotBytes > b.MaxMemory || !b.HasSpace() || !take(&b.caches, 1, maxCaches) {
		return nil
	}
	return &Cache{budget: b}
}

func hashOf(key []byte) uint32 { return uint32(xxhash.Sum64(key) >> 32) }

// Find returns where the row with a key is. The key has no timestamp. Find does not wait for the disk.
func (c *Cache) Find(key []byte) Location {
	c.mu.RLock()
	defer c.mu.RUnlock()
	s := c.table.get(hashOf(key))
	if s == 0 {
		return Location{}
	}
	return Location{file: c.files[s.address().file()], offset: s.address().offset(), length: c.longest}
}

// Add adds a row, or replaces the one with the same key. It takes effect with Flush, which must
// precede any other change. Add leaves a long row out. It reports false if the Cache is full.
func (c *Cache) Add(storeKey, value []byte) (hasRoom bool) {
	if len(storeKey)+len(value) > MaxRowBytes {
		return true
	}
	if c.added == nil {
		c.added = batches.Get().(*batch) //nolint:errcheck // the pool holds only these
	}
	b := c.added
	offset := int64(len(b.records))
	if f := c.files[c.young]; f != nil {
		offset += f.bytes
	}
	const longestRecord = headerBytes + MaxRowBytes + alignment
	if offset+longestRecord >= maxFileBytes || c.budget.Disk()+int64(len(b.records))+longestRecord > c.budget.MaxDisk {
		return false
	}
	if c.table.count+len(b.slots) >= c.table.capacity() && !c.grow() {
		return false
	}
	if length := headerBytes + len(storeKey) + len(value); length > c.longest {
		c.mu.Lock()
		c.longest = length
		c.mu.Unlock()
	}
	b.records = appendRecord(b.records, storeKey, value)
	b.slots = append(b.slots, newSlot(hashOf(storeKey[:len(storeKey)-keys.VersionLen]), newAddress(c.young, offset)))
	return true
}

// grow enlarges the table if the budget allows. The steps are small, because memory is what limits the Cache.
func (c *Cache) grow() bool {
	more := max(len(c.table.slots)/6, minSlots)
	if len(c.table.slots)+more > maxSlots || !take(&c.budget.memory, int64(more)*slotBytes, c.budget.MaxMemory) {
		return false
	}
	larger := c.table.copyTo(len(c.table.slots)+more, func(slot) bool { return true })
	c.mu.Lock()
	defer c.mu.Unlock()
	c.table = larger
	return true
}

// Flush writes the rows that have been added. After an error, the caller must close the Cache.
func (c *Cache) Flush() error {
	if b := c.added; b != nil {
		err := c.write(b)
		c.added, b.records, b.slots = nil, b.records[:0], b.slots[:0]
		if batches.Put(b); err != nil {
			return err
		}
	}
	// The margin lets the rows of a queue be consumed slightly out of order.
	if f := c.files[c.young]; f != nil && f.records > c.table.count*5/4+minSlots {
		c.dropOldFile()
	}
	return nil
}

func (c *Cache) write(b *batch) error {
	if len(b.slots) == 0 {
		return nil
	}
	f := c.files[c.young]
	if f == nil {
		created, err := c.budget.NewFile()
		if err != nil {
			return err
		}
		f = &file{file: created}
		c.mu.Lock()
		c.files[c.young] = f
		c.mu.Unlock()
	}
	size := int64(len(b.records))
	if f.bytes/spaceCheckBytes != (f.bytes+size)/spaceCheckBytes && !c.budget.HasSpace() {
		return ErrNoSpace
	}
	if _, err := f.file.WriteAt(b.records, f.bytes); err != nil {
		return err
	}
	f.bytes, f.records = f.bytes+size, f.records+len(b.slots)
	c.budget.disk.Add(size)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range b.slots {
		c.table.put(s)
	}
	return nil
}

// dropOldFile makes the young file the old one. It also shrinks a table that has become too large.
func (c *Cache) dropOldFile() {
	length := min(len(c.table.slots), c.table.count*4/3+minSlots)
	c.replace(c.table.copyTo(length, func(s slot) bool { return s.address().file() == c.young }), 1-c.young)
	c.young = 1 - c.young
}

// replace installs a table that is no larger than the present one, and deletes a file to which it does not refer.
func (c *Cache) replace(t table, unused int) {
	c.budget.memory.Add(int64(len(t.slots)-len(c.table.slots)) * slotBytes)
	c.mu.Lock()
	defer c.mu.Unlock()
	if f := c.files[unused]; f != nil {
		c.budget.disk.Add(-f.bytes)
		f.close()
	}
	c.table, c.files[unused] = t, nil
}

// IsMostlyGarbage reports whether over three quarters of the records are no longer needed. That happens when
// rows are removed and none are added, so that the files are not replaced.
func (c *Cache) IsMostlyGarbage() bool {
	records := 0
	for _, f := range c.files {
		if f != nil {
			records += f.records
		}
	}
	return records > 4*(c.table.count+minSlots)
}

// Remove forgets the row with a key, which has no timestamp.
func (c *Cache) Remove(key []byte) {
	if hash := hashOf(key); c.table.get(hash) != 0 {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.table.remove(hash)
	}
}

// Close forgets all rows, and returns the Cache's memory and files to the budget.
func (c *Cache) Close() {
	for i := range c.files {
		c.replace(table{}, i)
	}
	c.budget.caches.Add(-1)
}
