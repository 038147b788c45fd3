package pghash

import (
	"encoding/binary"
	"math/bits"
)

// jenkins is the state of Bob Jenkins's hash lookup3 (http://burtleburtle.net/bob/hash/doobs.html).
type jenkins struct{ a, b, c uint32 }

// newJenkins begins the hash of n bytes; 0 is no seed.
func newJenkins(n int, seed uint64) jenkins {
	x := 0x9e3779b9 + uint32(n) + 3923095
	j := jenkins{x, x, x}
	if seed != 0 {
		j.a += uint32(seed >> 32)
		j.b += uint32(seed)
		j.mix()
	}
	return j
}

func (j *jenkins) mix() {
	a, b, c := j.a, j.b, j.c
	a = a - c ^ bits.RotateLeft32(c, 4)
	c += b
	b = b - a ^ bits.RotateLeft32(a, 6)
	a += c
	c = c - b ^ bits.RotateLeft32(b, 8)
	b += a
	a = a - c ^ bits.RotateLeft32(c, 16)
	c += b
	b = b - a ^ bits.RotateLeft32(a, 19)
	a += c
	c = c - b ^ bits.RotateLeft32(b, 4)
	b += a
	j.a, j.b, j.c = a, b, c
}

// sum ends the hash.
func (j *jenkins) sum() uint64 {
	a, b, c := j.a, j.b, j.c
	c = (c ^ b) - bits.RotateLeft32(b, 14)
	a = (a ^ c) - bits.RotateLeft32(c, 11)
	b = (b ^ a) - bits.RotateLeft32(a, 25)
	c = (c ^ b) - bits.RotateLeft32(b, 16)
	a = (a ^ c) - bits.RotateLeft32(c, 4)
	b = (b ^ a) - bits.RotateLeft32(a, 14)
	c = (c ^ b) - bits.RotateLeft32(b, 24)
	return uint64(b)<<32 | uint64(c)
}

// Bytes is PostgreSQL's hash_bytes_extended; its lower half, without a seed, is hash_bytes.
func Bytes(s []byte, seed uint64) uint64 {
	j := newJenkins(len(s), seed)
	for ; len(s) >= 12; s = s[12:] {
		j.a += binary.LittleEndian.Uint32(s)
		j.b += binary.LittleEndian.Uint32(s[4:])
		j.c += binary.LittleEndian.Uint32(s[8:])
		j.mix()
	}
	var rest [12]byte
	copy(rest[:], s)
	j.a += binary.LittleEndian.Uint32(rest[:])
	j.b += binary.LittleEndian.Uint32(rest[4:])
	j.c += binary.LittleEndian.Uint32(rest[8:]) << 8 // the lowest byte is the length's
	return j.sum()
}

// Int is the hash of an int8, or of an int4 of the same value.
func Int(v int64, seed uint64) uint64 {
	low, high := uint32(v), uint32(v>>32)
	if v < 0 {
		high = ^high
	}
	j := newJenkins(4, seed)
	j.a += low ^ high
	return j.sum()
}
