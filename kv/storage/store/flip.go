package store

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math/bits"
	"slices"
)

// This file finds single flipped bits. A CRC is linear, so the difference between the stored and the computed
// checksum depends only on the position of the bit. CRC-32C never takes two flipped bits for one. It takes
// arbitrary damage for one bit with a chance of one in 65,536 for a block of 8 KiB, which grows with the size.
// The result is therefore a guess. Only a recovery uses it, and tells the operator; ordinary reads fail.

const (
	// The footers of Pebble's formats, and where each has its checksum.
	tableFooterLen, tableFooterChecksum = 61, 45
	blobFooterLen, blobFooterChecksum   = 38, 0
)

// Flip is a wrong bit in a file.
type Flip struct {
	Path string
	// Bit counts from the lowest bit of the first byte.
	Bit int64
}

// FlipBit inverts a bit, which counts as Flip.Bit does.
func FlipBit(data []byte, bit int) { data[bit/8] ^= 1 << (bit % 8) }

// FindFlip returns the bit of data whose inversion gives it a CRC-32C. It takes linear time.
func FindFlip(data []byte, checksum uint32) (bit int, ok bool) {
	difference, effect := crc32.Checksum(data, castagnoli)^checksum, uint32(1)
	for bit = 8*len(data) - 1; bit >= 0; bit-- {
		if effect = effect>>1 ^ crc32.Castagnoli&-(effect&1); effect == difference {
			return bit, true
		}
	}
	return 0, false
}

// TryFlips inverts each bit of a few bytes in turn. It leaves the first one inverted with which isValid holds.
func TryFlips(data []byte, isValid func() bool) (bit int, ok bool) {
	for bit := range 8 * len(data) {
		if FlipBit(data, bit); isValid() {
			return bit, true
		}
		FlipBit(data, bit)
	}
	return 0, false
}

// storedChecksum returns the checksum that Pebble stores for some data.
func storedChecksum(data []byte) uint32 {
	return bits.RotateLeft32(crc32.Checksum(data, castagnoli), checksumRotation) + checksumOffset
}

// plainChecksum reads a checksum of Pebble, and returns it as a plain CRC-32C.
func plainChecksum(stored []byte) uint32 {
	return bits.RotateLeft32(binary.LittleEndian.Uint32(stored)-checksumOffset, -checksumRotation)
}

// correctBlock corrects a block whose checksum is wrong, if one bit explains that. offset is its place in the file.
func correctBlock(block []byte, offset int64) (bit int, ok bool) {
	data, checksum := block[:len(block)-checksumLen], block[len(block)-checksumLen:]
	computed := storedChecksum(data)
	if bit, ok := TryFlips(checksum, func() bool { return binary.LittleEndian.Uint32(checksum) == computed }); ok {
		return 8*len(data) + bit, true
	}
	// A blank sector is the usual kind of wider damage, and must not get its chance to pass for one bit.
	const sector = 512
	for at := int(-offset & (sector - 1)); at+sector <= len(data); at += sector {
		if first := data[at]; (first == 0 || first == 0xff) && bytes.Count(data[at:at+sector], []byte{first}) == sector {
			return 0, false
		}
	}
	if bit, ok = FindFlip(data, plainChecksum(checksum)); ok {
		FlipBit(data, bit)
	}
	return bit, ok
}

// correctFooter corrects the footer of a table or a blob file, if it has one wrong bit.
func correctFooter(footer []byte) (bit int, ok bool) {
	at, isKnown := map[int]int{tableFooterLen: tableFooterChecksum, blobFooterLen: blobFooterChecksum}[len(footer)]
	isValid := func() bool {
		return binary.LittleEndian.Uint32(footer[at:]) == storedChecksum(slices.Concat(footer[:at], footer[at+checksumLen:]))
	}
	if !isKnown || isValid() {
		return 0, false
	}
	return TryFlips(footer, isValid)
}

// corrector, unless nil, lets the reads of a file guess at flipped bits, and is told of each.
type corrector func(Flip)
