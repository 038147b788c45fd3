package writeindex

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/dejaq/fasti/kv/storage/store"
)

const (
	blockBytes = 4 << 10
	// entryHeader is the length of an entry's position and key length.
	entryHeader = 12
	// blockInfoBytes is the size of a blockInfo without its key.
	blockInfoBytes = 96
	// fileWriteBytes is how much a runWriter collects for one system call.
	fileWriteBytes = 256 << 10
)

// entry is one write. An empty value is a deletion.
type entry struct {
	key, value []byte
	at         Position
}

func (e entry) size() int { return entryHeader + 4 + len(e.key) + len(e.value) }

// compareEntries orders entries by key, and the newest write of a key first.
func compareEntries(a, b entry) int {
	if c := bytes.Compare(a.key, b.key); c != 0 {
		return c
	}
	return cmp.Compare(b.at, a.at)
}

// block is a sequence of encoded entries; doc.go has the format.
type block []byte

func (b block) count() int { return int(binary.LittleEndian.Uint32(b[len(b)-4:])) }

func (b block) entry(i int) entry {
	offsets := b[len(b)-8-4*(b.count()-i):]
	start, end := binary.LittleEndian.Uint32(offsets), binary.LittleEndian.Uint32(offsets[4:])
	keyEnd := start + entryHeader + binary.LittleEndian.Uint32(b[start+8:])
	return entry{key: b[start+entryHeader : keyEnd : keyEnd], value: b[keyEnd:end:end], at: Position(binary.LittleEndian.Uint64(b[start:]))}
}

// blockInfo locates a block, which is either in data or in the run's file.
type blockInfo struct {
	first            entry // without its value
	data             block
	offset           int64
	length, checksum uint32
}

// run is an immutable sorted sequence of at least one entry.
type run struct {
	blocks []blockInfo
	file   store.File // nil if the blocks are in memory
	size   int64      // of all blocks
	memory int64      // counted in Space.Memory
}

// readBlock returns a block in memory that is never reused, so callers may keep its entries.
func (r *run) readBlock(i int) (block, error) {
	info := &r.blocks[i]
	if r.file == nil {
		return info.data, nil
	}
	b := make(block, info.length)
	if n, err := r.file.ReadAt(b, info.offset); n < len(b) {
		return nil, fmt.Errorf("read the index of a transaction's writes: %w", err)
	}
	if crc32.ChecksumIEEE(b) != info.checksum {
		return nil, errors.New("the temporary file with a transaction's writes is corrupt")
	}
	return b, nil
}

func (r *run) closeFile() {
	if r.file != nil {
		_ = r.file.Close() // the contents are no longer needed
	}
}

// runWriter builds a run from sorted entries. After an error it ignores them, and finish returns the error.
type runWriter struct {
	space            *Space
	run              *run
	entries, offsets []byte // of the current block
	unwritten        []byte // finished blocks that are not in the file yet
	reserved         int64  // counted in Space.Memory while the run is built
	err              error
}

// newRunWriter begins a run of about so many bytes.
func newRunWriter(space *Space, size int64) *runWriter {
	w := &runWriter{space: space, run: &run{}, reserved: size}
	if !space.Memory.Add(size) && size > smallRunBytes {
		space.Memory.Add(-size)
		w.reserved = 0
		w.run.file, w.err = space.NewFile()
	}
	return w
}

func (w *runWriter) add(ctx context.Context, e entry) {
	if len(w.entries)+len(w.offsets)+e.size()+8 > blockBytes {
		w.finishBlock(ctx)
	}
	if w.err != nil {
		return
	}
	w.offsets = binary.LittleEndian.AppendUint32(w.offsets, uint32(len(w.entries)))
	w.entries = binary.LittleEndian.AppendUint64(w.entries, uint64(e.at))
	w.entries = binary.LittleEndian.AppendUint32(w.entries, uint32(len(e.key)))
	w.entries = append(append(w.entries, e.key...), e.value...)
}

func (w *runWriter) finishBlock(ctx context.Context) {
	if w.err == nil && ctx.Err() != nil {
		w.err = context.Cause(ctx)
	}
	if len(w.entries) == 0 || w.err != nil {
		return
	}
	b := binary.LittleEndian.AppendUint32(append(w.entries, w.offsets...), uint32(len(w.entries)))
	b = binary.LittleEndian.AppendUint32(b, uint32(len(w.offsets)/4))
	w.entries, w.offsets = b[:0], w.offsets[:0]

	r, first := w.run, block(b).entry(0)
	info := blockInfo{first: entry{key: bytes.Clone(first.key), at: first.at}, offset: r.size, length: uint32(len(b))}
	if r.file == nil {
		info.data = bytes.Clone(b)
	} else {
		info.checksum = crc32.ChecksumIEEE(b)
		w.unwritten = append(w.unwritten, b...)
	}
	r.blocks = append(r.blocks, info)
	r.size += int64(len(b))
	r.memory += int64(blockInfoBytes + len(first.key) + len(info.data))
	if len(w.unwritten) >= fileWriteBytes {
		w.writeFile()
	}
}

func (w *runWriter) writeFile() {
	if len(w.unwritten) == 0 || w.err != nil {
		return
	}
	if w.err = w.space.CheckDisk(); w.err == nil {
		_, w.err = w.run.file.Write(w.unwritten)
	}
	w.unwritten = w.unwritten[:0]
}

func (w *runWriter) finish(ctx context.Context) (*run, error) {
	w.finishBlock(ctx)
	w.writeFile()
	w.space.Memory.Add(-w.reserved)
	if w.err != nil {
		w.run.closeFile()
		return nil, w.err
	}
	w.space.Memory.Add(w.run.memory)
	return w.run, nil
}
