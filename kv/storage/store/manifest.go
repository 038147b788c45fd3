package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"
)

// Pebble takes any invalid record of its manifest for a write that a crash has torn. It then opens an older
// state of the store, and deletes all newer files. So the store checks the manifest first.

// A manifest consists of blocks, and those of chunks. A chunk has a checksum of its last two fields, the
// length of its data u16 LE, its kind u8, and the data.
const (
	manifestBlock, chunkHeaderLen, chunkKindAt = 32 << 10, 7, 6
	// The kinds of chunks that begin a record.
	wholeChunk, firstChunk = 1, 2
)

// checkManifest returns a *DamageError if the manifest of the store in dir is damaged.
func checkManifest(files FS, dir string) error {
	flips, err := ManifestFlips(files, dir)
	if err == nil && len(flips) > 0 {
		return &DamageError{Path: flips[0].Path, Reason: fmt.Sprintf("a bit of byte %d is flipped", flips[0].Bit/8)}
	}
	return err
}

// ManifestFlips returns the flipped bits in the manifest of a closed store, or a *DamageError for wider damage.
func ManifestFlips(files FS, dir string) (flips []Flip, err error) {
	name, err := atomicfs.ReadMarker(files, dir, "manifest")
	if errors.Is(err, os.ErrNotExist) || err == nil && name == "" {
		// The store is new, unless it has files of rows. Pebble would delete those.
		if names, _ := files.List(dir); slices.ContainsFunc(names, hasBlocks) {
			return nil, &DamageError{Path: files.PathJoin(dir, "marker.manifest.*"), Reason: "the file is missing"}
		}
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	path := files.PathJoin(dir, name)
	f, err := files.Open(path)
	if err != nil {
		return nil, err
	}
	content, err := io.ReadAll(f) // Pebble begins a new manifest at 128 MiB
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	return correctManifest(path, content)
}

func correctManifest(path string, content []byte) (flips []Flip, err error) {
	restOfBlock := func(at int) []byte { return content[at:min(len(content), at-at%manifestBlock+manifestBlock)] }
	at := 0
	for at < len(content) {
		rest := restOfBlock(at)
		if len(rest) < chunkHeaderLen {
			at += len(rest)
			continue
		}
		if !isValidChunk(rest) {
			bit, ok := correctChunk(rest)
			if !ok {
				break
			}
			flips = append(flips, Flip{path, 8*int64(at) + int64(bit)})
		}
		at += chunkKindAt + len(checkedPart(rest))
	}
	// Each record is synced before the next is written, so only the last one can be torn.
	for later := at + 1; later+chunkHeaderLen < len(content); later++ {
		if kind := content[later+chunkKindAt]; (kind == wholeChunk || kind == firstChunk) && isValidChunk(restOfBlock(later)) {
			return nil, &DamageError{Path: path, Reason: fmt.Sprintf("checksum mismatch in the record at byte %d", at)}
		}
	}
	return flips, nil
}

// checkedPart returns the kind and the data of the chunk at the start of b, or nil if it does not fit.
func checkedPart(b []byte) []byte {
	if len(b) >= chunkHeaderLen {
		if end := chunkHeaderLen + int(binary.LittleEndian.Uint16(b[checksumLen:])); end <= len(b) {
			return b[chunkKindAt:end]
		}
	}
	return nil
}

func isValidChunk(b []byte) bool {
	part := checkedPart(b)
	return part != nil && storedChecksum(part) == binary.LittleEndian.Uint32(b)
}

func correctChunk(b []byte) (bit int, ok bool) {
	if bit, ok = FindFlip(checkedPart(b), plainChecksum(b)); ok {
		FlipBit(b[chunkKindAt:], bit)
		return 8*chunkKindAt + bit, true
	}
	return TryFlips(b[:chunkKindAt], func() bool { return isValidChunk(b) })
}
