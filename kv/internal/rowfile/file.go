package rowfile

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"sync"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/store"
)

const (
	checksumBytes, headerBytes = 4, 8
	// Records begin at multiples of alignment, so that an address of 31 bits covers maxFileBytes.
	alignment    = 8
	maxFileBytes = alignment << 31
	// MaxRowBytes is the length of the longest store key and value that are cached. For longer rows,
	// finding the block is a small part of the work.
	MaxRowBytes = 1 << 10
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// address has the number of a Cache's file in its lowest bit. The others have a record's offset, in units
// of alignment and plus one, so that no address is zero.
type address uint32

func newAddress(file int, offset int64) address {
	return address(offset/alignment+1)<<1 | address(file)
}

func (a address) file() int     { return int(a & 1) }
func (a address) offset() int64 { return int64(a>>1-1) * alignment }

// appendRecord appends a record and its padding to dst, whose length is aligned.
func appendRecord(dst, storeKey, value []byte) []byte {
	start := len(dst)
	dst = append(dst, make([]byte, checksumBytes)...)
	dst = binary.LittleEndian.AppendUint16(dst, uint16(len(storeKey)))
	dst = binary.LittleEndian.AppendUint16(dst, uint16(len(value)))
	dst = append(append(dst, storeKey...), value...)
	binary.LittleEndian.PutUint32(dst[start:], crc32.Checksum(dst[start+checksumBytes:], castagnoli))
	return append(dst, make([]byte, -len(dst)&(alignment-1))...)
}

// parseRecord returns the store key and the value of the record at the start of data, as one slice. It
// returns nil if the record is damaged or has another key. key has no timestamp.
func parseRecord(data, key []byte) []byte {
	if len(data) < headerBytes {
		return nil
	}
	keyLen := int(binary.LittleEndian.Uint16(data[checksumBytes:]))
	end := headerBytes + keyLen + int(binary.LittleEndian.Uint16(data[checksumBytes+2:]))
	if end > len(data) || keyLen != len(key)+keys.VersionLen || !bytes.HasPrefix(data[headerBytes:], key) ||
		crc32.Checksum(data[checksumBytes:end], castagnoli) != binary.LittleEndian.Uint32(data) {
		return nil
	}
	return data[headerBytes:end]
}

// file is one of the two files of a Cache.
type file struct {
	bytes   int64
	records int

	// mu keeps the file open while a reader uses it.
	mu   sync.RWMutex
	file store.File // nil once it is closed
}

// close deletes the file. That takes long for a large one, so the Cache's owner does not wait for it.
func (f *file) close() {
	go func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		_ = f.file.Close() // its contents are no longer needed
		f.file = nil
	}()
}

// Location is where a Cache probably has a row. The zero Location has none.
type Location struct {
	file   *file
	offset int64
	length int // at least that of the record
}

// Found reports whether the Location is worth reading.
func (l Location) Found() bool { return l.file != nil }

var readBuffers = sync.Pool{New: func() any { return new([headerBytes + MaxRowBytes]byte) }}

// Read returns the row with a key, as it was when Find returned the Location: its store key with the timestamp,
// and then its value. The slice is new, and has no spare capacity. It is nil if the row cannot be read.
func (l Location) Read(key []byte) []byte {
	l.file.mu.RLock()
	defer l.file.mu.RUnlock()
	if l.file.file == nil {
		return nil
	}
	buffer := readBuffers.Get().(*[headerBytes + MaxRowBytes]byte) //nolint:errcheck // the pool holds only these
	defer readBuffers.Put(buffer)
	// A read near the end of the file is short. Any other error shows as an incomplete record.
	n, _ := l.file.file.ReadAt(buffer[:l.length], l.offset)
	row := bytes.Clone(parseRecord(buffer[:n], key))
	return row[:len(row):len(row)]
}
