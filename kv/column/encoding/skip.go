package encoding

import "math"

// BlockRows is how many rows of a chunk share the bounds that Bounds and Skip go by.
const BlockRows = blockLen

// Summarize lets Skip pass over all rows at once. That is worth it for a chunk that is searched many times.
// It must be called before the chunk is shared.
func (c *Chunk) Summarize() {
	if c.encoding != integers {
		return
	}
	for b := range c.ints.widths {
		c.top = max(c.top, c.ints.top(b))
	}
	c.isSummarized = true
}

// top returns a value that none in a block exceeds.
func (p *packed) top(b int) uint64 {
	base := p.base(b)
	return base + min(1<<p.widths[b]-1, math.MaxUint64-base)
}

// Skip returns the first of rows [from, to) of a chunk of integers that may have a value outside [lo, hi],
// or to. It reads only the bounds of the blocks, so it can return an earlier row.
func (c *Chunk) Skip(from, to int, lo, hi int64) int {
	if c.encoding != integers || c.step <= 0 || hi < c.least {
		return from
	}
	// The ends are converted to packed values, which saves a multiplication for each block.
	step := uint64(c.step)
	low, high := uint64(0), uint64(hi-c.least)/step
	if lo > c.least {
		low = (uint64(lo-c.least)-1)/step + 1
	}
	if c.isSummarized && low == 0 && c.top <= high {
		return to
	}
	for b := from / blockLen; b*blockLen < to; b++ {
		if c.ints.base(b) < low || c.ints.top(b) > high {
			return max(from, b*blockLen)
		}
	}
	return to
}
