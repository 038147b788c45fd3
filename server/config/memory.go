package config

import (
	"fmt"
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
}

// WriteChunks returns how many chunks of 1 MiB a transaction may buffer for each group, and how many
// it may send at once. A large statement often writes to eight groups.
func (b MemoryBudget) WriteChunks() int { return int(min(max(b.Statements/(96<<20), 1), 4)) }

// MemoryBudget divides MaxMemory, or else the available memory.
func (c *Config) MemoryBudget() MemoryBudget { return c.memoryBudget(AvailableMemory()) }

func (c *Config) memoryBudget(available int64) MemoryBudget {
	// The process is killed at the available memory, which also holds socket buffers and the page cache.
	b := MemoryBudget{Runtime: available / 10 * 8, Statements: max(c.Cache, 256<<20), Ingest: 512 << 20}
	limit := available
	if c.MaxMemory > 0 && (available == 0 || c.MaxMemory < available) {
		limit = c.MaxMemory
		if heap := limit / 10 * 9; available == 0 || heap < b.Runtime { // the rest is for the program's code
			b.Runtime = heap
		}
	}
	if limit > 0 {
		// The last third is for transactions, fixed buffers and garbage that is not collected yet.
		third := max((limit-c.Cache)/3, 32<<20)
		b.Statements, b.Ingest = min(b.Statements, third), min(b.Ingest, third)
	}
	return b
}

// memoryFlag is --memory. With a size it sets Config.MaxMemory. Without one it keeps the meaning that
// it has always had, and sets Config.Memory.
type memoryFlag struct{ config *Config }

// IsBoolFlag lets the flag stand without a value.
func (memoryFlag) IsBoolFlag() bool { return true }

// Get implements flag.Getter.
func (f memoryFlag) Get() any { return f.config != nil && f.config.Memory }

// String implements flag.Value.
func (f memoryFlag) String() string { return fmt.Sprint(f.Get()) }

// Set implements flag.Value.
func (f memoryFlag) Set(text string) (err error) {
	if on, err := strconv.ParseBool(text); err == nil {
		f.config.Memory = on
		return nil
	}
	if f.config.MaxMemory, err = ParseSize(text); err != nil {
		return fmt.Errorf("%q is neither true nor false, nor a size such as 512MiB", text)
	}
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
