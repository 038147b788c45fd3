package config

import (
	"math"
	"math/bits"
)

// minMemoryLimit leaves a node some room beyond its code, its metadata and its fixed buffers.
const minMemoryLimit = 256 << 20

// MemoryBudget is how a node divides its memory, in bytes.
type MemoryBudget struct {
	// Runtime is the soft limit for a Go runtime that serves only this node, or 0 if none is known.
	Runtime int64
	// Statements bounds all running statements together, and Ingest all write requests over HTTP.
	Statements, Ingest int64
	// Clients bounds the sum of those two and of the budgets that follow from them: sessions, plans, large
	// messages, PromQL and cached series.
	Clients int64
}

// WriteChunks returns how many chunks of 1 MiB a transaction may buffer for each group, and how many
// it may send at once. A large statement often writes to eight groups.
func (b MemoryBudget) WriteChunks() int { return int(min(max(b.Statements/(96<<20), 1), 4)) }

// TransactionKeys returns how many primary and unique keys a transaction may track, or 0 for any number.
// Their hash table doubles, so this is what the largest table holds that takes under a third of the memory.
func (b MemoryBudget) TransactionKeys() int {
	if b.Runtime == 0 {
		return 0
	}
	const slotBytes = 16
	slots := 1 << (bits.Len64(uint64(max(b.Runtime, minMemoryLimit)/3/slotBytes)) - 1)
	return slots / 10 * 7
}

// MemoryBudget divides MaxMemory, or else the available memory.
func (c *Config) MemoryBudget() MemoryBudget { return c.memoryBudget(AvailableMemory()) }

func (c *Config) memoryBudget(available int64) MemoryBudget {
	// The process is killed at the available memory, which also holds socket buffers and the page cache.
	b := MemoryBudget{Runtime: available / 10 * 8, Statements: max(c.Cache, 256<<20), Ingest: 512 << 20, Clients: math.MaxInt64}
	limit := available
	if c.MaxMemory > 0 && (available == 0 || c.MaxMemory < available) {
		limit = c.MaxMemory
		if heap := limit / 10 * 9; available == 0 || heap < b.Runtime { // the rest is for the program's code
			b.Runtime = heap
		}
	}
	if limit > 0 {
		third := max((limit-c.Cache)/3, 32<<20)
		b.Statements, b.Ingest = min(b.Statements, third), min(b.Ingest, third)
		// A quarter of what the cache leaves is for transactions, fixed buffers and garbage that is not collected yet.
		b.Clients = third / 4 * 9
	}
	return b
}
