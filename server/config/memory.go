package config

import (
	"fmt"
	"math"
	"math/bits"
	"os"
	"path/filepath"
	"slices"
	"strconv"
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

// memoryFlag is --memory, the older spelling of two flags. With a size it means --max-memory, and
// without one --in-memory.
type memoryFlag struct {
	inMemory         bool
	size             int64
	hasMode, hasSize bool
}

// IsBoolFlag lets the flag stand without a value.
func (*memoryFlag) IsBoolFlag() bool { return true }

// Get implements flag.Getter.
func (f *memoryFlag) Get() any { return f.inMemory }

// String implements flag.Value.
func (f *memoryFlag) String() string { return strconv.FormatBool(f.inMemory) }

// Set implements flag.Value.
func (f *memoryFlag) Set(text string) (err error) {
	if on, err := strconv.ParseBool(text); err == nil {
		f.inMemory, f.hasMode = on, true
		return nil
	}
	if f.size, err = ParseSize(text); err != nil {
		return fmt.Errorf("%q is neither true nor false, nor a size such as 512MiB", text)
	}
	f.hasSize = true
	return nil
}

// source says where an option was given. A greater source overrides a lesser one.
type source int

const (
	notGiven source = iota
	fromFile
	fromEnvironment
	fromCommandLine
)

// storeMarker is the file by which package datadir marks a data directory.
const storeMarker = "FASTI"

// applyMemoryFlag lets --memory stand in for the current spellings, unless one of those overrides it.
//
// A shell turns "--memory $SIZE" into a bare --memory if SIZE is unset, and the node would then lose
// all data at its exit. A data directory beside the flag is the sign of that mistake.
func (f *Flags) applyMemoryFlag(sourceOf func(name string) source) error {
	c, old := &f.config, sourceOf("memory")
	if f.memory.hasSize && old > sourceOf("max-memory") {
		c.MaxMemory = f.memory.size
	}
	if !f.memory.hasMode || old <= sourceOf("in-memory") {
		return nil
	}
	isConfirmed := c.Memory
	if c.Memory = f.memory.inMemory; !c.Memory || isConfirmed || sourceOf("data") == notGiven || c.Data == "" {
		return nil
	}
	const advice = "use --max-memory SIZE to limit the memory, or --in-memory to store nothing"
	if _, err := os.Stat(filepath.Join(c.Data, storeMarker)); err == nil && old == fromCommandLine && sourceOf("data") == fromCommandLine {
		return fmt.Errorf("--memory without a size would ignore the existing store in %s and keep all data in memory; %s", c.Data, advice)
	}
	c.Warning = "all data is kept in memory and will be lost at exit: --memory has no size, so the data directory is not used; " + advice
	return nil
}

// JoinMemorySize rewrites "--memory 512MiB" in a command line to "--memory=512MiB", because flag
// parsers take an optional value only in the second form.
func JoinMemorySize(args []string) []string {
	args = slices.Clone(args)
	for i := 0; i+1 < len(args); i++ {
		// "--memory 1" stays an error. It would otherwise mean true, and the node would keep no data.
		if size, err := ParseSize(args[i+1]); err == nil && size > 1 && (args[i] == "--memory" || args[i] == "-memory") {
			args = slices.Replace(args, i, i+2, args[i]+"="+args[i+1])
		}
	}
	return args
}
