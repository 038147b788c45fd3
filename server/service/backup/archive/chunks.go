package archive

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	protocol "github.com/dejaq/fasti/server/service/backup"
)

// A chunk has about a hundredth of its table, within these bounds. A changed row then costs a small
// share of the table, and a sparse table does not get a file for each slice.
const (
	chunksPerTable = 100
	minChunkBytes  = 64 << 10
	maxChunkBytes  = 16 << 20
)

// chunkKey is the place of a chunk's first slice.
type chunkKey struct {
	signature string
	start     int64
	untimed   bool
}

// storedChunks holds the chunks that a backup may take over.
type storedChunks map[chunkKey][]Chunk

func (s storedChunks) add(signature string, c Chunk) {
	if c.Fingerprint != "" {
		key := chunkKey{signature, c.Start, c.Untimed}
		s[key] = append(s[key], c)
	}
}

// fingerprint returns Chunk.Fingerprint for a sequence of slices.
func fingerprint(slices []protocol.Slice) string {
	h := sha256.New()
	for _, s := range slices {
		if s.Version == "" {
			return ""
		}
		fmt.Fprintln(h, s.Start, s.End, s.Version)
		if s.KeyFrom+s.KeyTo != "" { // other fingerprints must stay those of earlier releases
			fmt.Fprintln(h, s.KeyFrom, s.KeyTo)
		}
	}
	return hex.EncodeToString(h.Sum(nil)[:16])
}

// match returns a stored chunk that equals the first n slices. n is 0 if there is none.
func (s storedChunks) match(signature string, slices []protocol.Slice) (c Chunk, n int) {
	for _, c := range s[chunkKey{signature, slices[0].Start, slices[0].Untimed}] {
		n := 1
		for n < len(slices) && !slices[n].Untimed && slices[n].End <= c.End {
			n++
		}
		if fingerprint(slices[:n]) == c.Fingerprint {
			return c, n
		}
	}
	return Chunk{}, 0
}

// plannedChunk is a chunk that is either stored already, or has to be copied.
type plannedChunk struct {
	Chunk
	isStored bool
	// bytes estimates the size of the rows to copy.
	bytes int64
}

// plan divides the slices of a table into chunks. Each slice is in exactly one chunk, and the range
// of a chunk contains no other slices.
func (s storedChunks) plan(l *protocol.Listing) (chunks []plannedChunk) {
	var total int64
	for _, slice := range l.Slices {
		total += slice.Bytes
	}
	target := min(max(total/chunksPerTable, minChunkBytes), maxChunkBytes)
	for rest := l.Slices; len(rest) > 0; {
		if c, n := s.match(l.Signature, rest); n > 0 {
			chunks, rest = append(chunks, plannedChunk{Chunk: c, isStored: true}), rest[n:]
			continue
		}
		n, size := 1, rest[0].Bytes
		// A slice that is being written must not keep its idle neighbours from being taken over later.
		for n < len(rest) && size < target && !rest[n].Untimed && (rest[n].Version == "") == (rest[0].Version == "") {
			if _, stored := s.match(l.Signature, rest[n:]); stored > 0 {
				break
			}
			n, size = n+1, size+rest[n].Bytes
		}
		r := rest[0].Range
		r.End = rest[n-1].End
		chunks, rest = append(chunks, plannedChunk{Chunk: Chunk{Range: r, Fingerprint: fingerprint(rest[:n])}, bytes: size}), rest[n:]
	}
	return chunks
}
