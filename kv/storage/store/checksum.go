package store

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"runtime"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// When a block has a wrong checksum, Pebble searches for a flipped bit to name in its error. That takes
// up to 327,680 checksums of the whole block, or seconds of CPU time for each failed read, and cannot be
// switched off. So the store checks each block first, and the node can hand its groups over at once.

// A block ends with the CRC-32C of its other bytes, rotated and offset as in LevelDB's table format.
// The length that errors give for a block leaves out this checksum and one byte before it.
const (
	checksumLen, trailerLen          = 4, 5
	checksumRotation, checksumOffset = 17, 0xa282ead8
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Open implements FS.
func (g guardedFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	if !hasBlocks(name) {
		return g.FS.Open(name, opts...)
	}
	if !strings.HasSuffix(name, blobExtension) {
		return openTable(g.FS, name, nil, opts...)
	}
	checked := checkedBlobFile{path: name, s: g.s}
	r, err := g.s.openBlobFile(context.Background(), name, nil) // Pebble must not find a corrupt footer itself
	if err == nil {
		err = r.Close()
	}
	if err == nil {
		checked.File, err = openTable(g.FS, name, nil, opts...)
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = Corruption(err)
	}
	if err != nil {
		return nil, checked.report(err)
	}
	return checked, nil
}

// checkedBlobFile reports the corruption that reads meet in a blob file. Pebble 2.1.7 does that only for tables,
// and panics at some of its own corruption errors for blob files. So these errors are of another type.
type checkedBlobFile struct {
	vfs.File
	path string
	s    *Store
}

// ReadAt implements vfs.File.
func (f checkedBlobFile) ReadAt(block []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(block, offset)
	return n, f.report(err)
}

func (f checkedBlobFile) report(err error) error {
	if Damage(err) == nil {
		return err
	}
	d := damageAt(f.path, err)
	f.s.noteDamage(d)
	return d
}

// hasBlocks reports whether a file is a table or a blob file. Both consist of blocks with checksums, and a footer.
func hasBlocks(name string) bool {
	return strings.HasSuffix(name, ".sst") || strings.HasSuffix(name, blobExtension)
}

// openTable opens a table's file as a checkedTable.
func openTable(files FS, name string, fix corrector, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := files.Open(name, opts...)
	if isUnreadable(err) {
		return nil, Corruption(err)
	} else if err != nil {
		return nil, err
	}
	return checkedTable{f, name, fix}, nil
}

// isUnreadable reports whether an error says that the disk cannot return the stored bytes. That is how
// a bad sector shows, and a flipped bit on a file system with checksums of its own. The remedy is the
// same as for a wrong checksum.
func isUnreadable(err error) bool {
	return errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EBADMSG) || errors.Is(err, syscall.ENODATA) ||
		runtime.GOOS == "linux" && errors.Is(err, errnoCorruptFileSystem)
}

// errnoCorruptFileSystem is Linux's EUCLEAN, which package syscall lacks on other systems.
const errnoCorruptFileSystem = syscall.Errno(117)

// checkedTable is a table's file. Pebble reads either exactly one block of it, or the footer at its end.
type checkedTable struct {
	vfs.File
	path string
	fix  corrector
}

// ReadAt implements vfs.File.
func (t checkedTable) ReadAt(block []byte, offset int64) (int, error) {
	n, err := t.File.ReadAt(block, offset)
	if isUnreadable(err) {
		return n, Corruption(fmt.Errorf("block %d/%d: %w", offset, max(len(block)-trailerLen, 0), err))
	}
	if err != nil || n < trailerLen {
		return n, err
	}
	stored := binary.LittleEndian.Uint32(block[n-checksumLen:])
	computed := storedChecksum(block[:n-checksumLen])
	if stored == computed {
		return n, nil
	}
	info, err := t.Stat()
	if err != nil {
		return n, err
	}
	// Pebble checks a footer itself.
	if isFooter := offset+int64(n) == info.Size(); t.correct(block[:n], offset, isFooter) || isFooter {
		return n, nil
	}
	return n, Corruption(fmt.Errorf("block %d/%d: crc32c checksum mismatch %x != %x", offset, n-trailerLen, stored, computed))
}

// correct reports whether it has corrected a flipped bit in what has been read.
func (t checkedTable) correct(block []byte, offset int64, isFooter bool) (ok bool) {
	var bit int
	switch {
	case t.fix == nil:
	case isFooter:
		bit, ok = correctFooter(block)
	default:
		bit, ok = correctBlock(block, offset)
	}
	if ok {
		t.fix(Flip{t.path, 8*offset + int64(bit)})
	}
	return ok
}
