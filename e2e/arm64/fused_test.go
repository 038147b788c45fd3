package arm64

import (
	"debug/elf"
	"debug/gosym"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const module = "github.com/dejaq/fasti/"

// mayFuse has prefixes of the functions in which the last bit of a float changes no result and no stored row.
var mayFuse = []string{
	// Costs and estimates.
	"planner/estimate.", "planner/path.", "planner/rules.", "server/service/statistics.", "server/prom/query.", "kv/scan/colscan.",
	// One node balances the load, and stores what it has decided.
	"meta/placement.", "kv/cluster/move.",
	// These multiply by zero, which is exact.
	"executor/eval/builtin/numeric.addFloats", "executor/eval/builtin/numeric.infinite",
	// This calls math.FMA, which rounds once on every processor. The checksums of its package test that.
	"kv/base/portable.Exp",
}

// No code of ours, apart from mayFuse, has a fused multiply-add, which rounds once where amd64 rounds twice.
// The test reads the machine code, because the compiler also fuses across statements and inlined calls.
func TestNoFusedMultiplyAdd(t *testing.T) {
	file, err := elf.Open(arm64Binary(t))
	require.NoError(t, err)
	defer func() { _ = file.Close() }()
	require.Equal(t, elf.EM_AARCH64, file.Machine)
	text := file.Section(".text")
	code, err := text.Data()
	require.NoError(t, err)
	lines, err := file.Section(".gopclntab").Data()
	require.NoError(t, err)
	table, err := gosym.NewTable(nil, gosym.NewLineTable(lines, text.Addr))
	require.NoError(t, err)

	allowed := 0
	for at := 0; at+4 <= len(code); at += 4 {
		// These bits are common to FMADD, FMSUB, FNMADD and FNMSUB, in single and double precision.
		if file.ByteOrder.Uint32(code[at:])&0xff80_0000 != 0x1f00_0000 {
			continue
		}
		source, line, function := table.PCToLine(text.Addr + uint64(at))
		if function == nil || !strings.HasPrefix(source, module) {
			continue
		}
		if slices.ContainsFunc(mayFuse, func(prefix string) bool { return strings.HasPrefix(function.Name, module+prefix) }) {
			allowed++
			continue
		}
		t.Errorf("%s:%d: %s fuses a product with an addition; write float64(x*y) + z", source, line, function.Name)
	}
	require.NotZero(t, allowed, "not even the planner's costs were found; was the binary built with -trimpath?")
}
