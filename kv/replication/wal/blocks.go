package wal

import (
	"errors"
	"syscall"
	"unsafe"

	"github.com/dejaq/fasti/kv/storage/store"
)

const (
	// blockSize is the alignment that O_DIRECT needs on common disks.
	blockSize = 4 << 10
	// zerosAhead is the step by which a new file grows. A sync that changes neither the length nor
	// the blocks of a file needs no write to the file system's journal.
	zerosAhead = 64 << 10
	// maxWrite is the size of the write buffer.
	maxWrite = 1 << 20
	// maxReserve bounds how far a file is allocated ahead, which keeps it contiguous. Below that
	// size its allocation doubles, so that the files of an idle node stay small.
	maxReserve = 4 << 20
)

// blockWriter writes a file from its beginning. It bypasses the page cache where it can, which makes
// a sync a fifth faster. It must therefore write whole blocks, and writes a partly filled block again
// when more has been added.
type blockWriter struct {
	file     store.File
	path     string
	buf      []byte // aligned to blocks
	used     int    // bytes of buf
	from     int64  // the offset of buf in the file
	size     int64  // of the file
	reserved int64  // up to where blocks have been allocated
}

// fill copies as much of p into the buffer as fits, and returns the rest.
func (w *blockWriter) fill(p []byte) []byte {
	n := copy(w.buf[w.used:], p)
	w.used += n
	return p[n:]
}

// length returns how many bytes have been added to the file.
func (w *blockWriter) length() uint32 { return uint32(w.from) + uint32(w.used) }

// flush writes the buffer to the file, and keeps only its partly filled block.
func (w *blockWriter) flush() error {
	end := roundToBlocks(w.used)
	ahead := end
	if w.from+int64(end) > w.size {
		ahead = min(end+zerosAhead, len(w.buf))
	}
	clear(w.buf[w.used:ahead])
	err := w.write(ahead)
	if errors.Is(err, syscall.ENOSPC) && ahead > end { // the records may fit without the zeros
		err = w.write(end)
	}
	if err != nil {
		return err
	}
	full := w.used &^ (blockSize - 1)
	w.from += int64(full)
	w.used = copy(w.buf, w.buf[full:w.used])
	return nil
}

// write writes the first n bytes of the buffer, which are whole blocks.
func (w *blockWriter) write(n int) error {
	end := w.from + int64(n)
	if end > max(w.size, w.reserved) {
		w.reserved = 2 * end
		if end > maxReserve {
			w.reserved = (end + maxReserve - 1) &^ (maxReserve - 1) // so that little is wasted in a full file
		}
		_ = w.file.Preallocate(w.from, w.reserved-w.from) // the write reports a full disk
	}
	_, err := w.file.WriteAt(w.buf[:n], w.from)
	if errors.Is(err, syscall.EINVAL) { // the blocks of this disk are larger
		direct(w.file.Fd(), false)
		_, err = w.file.WriteAt(w.buf[:n], w.from)
	}
	if err == nil {
		w.size = max(w.size, end)
	}
	return err
}

func roundToBlocks(n int) int { return (n + blockSize - 1) &^ (blockSize - 1) }

// alignedBuffer returns n bytes whose address is a multiple of blockSize.
func alignedBuffer(n int) []byte {
	b := make([]byte, n+blockSize)
	skip := -uintptr(unsafe.Pointer(unsafe.SliceData(b))) % blockSize
	return b[skip:][:n:n]
}
