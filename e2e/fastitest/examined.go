package fastitest

import (
	"regexp"
	"slices"
	"strconv"
)

var (
	planStep      = regexp.MustCompile(`actual rows=([\d.]+) loops=(\d+)`)
	tableScan     = regexp.MustCompile(`Scan( Backward)?( using \w+)? on (\w+\.)?(\w+)`)
	discardedRows = regexp.MustCompile(`^\s*(Rows Removed by (Filter|Join Keys|Index Recheck)|Rows of Known Keys|Index Entries Skipped|(Rows Skipped in Segments)): (\d+)`)
	sharedPages   = regexp.MustCompile(`^\s*Buffers: shared hit=(\d+)`)
	// Fasti's plans end with this line. Its figures are totals, where PostgreSQL's are averages for a loop.
	fastiFooter = regexp.MustCompile(`^Peak Memory`)
)

// ExaminedRows adds up the rows that the scans of some tables have returned or dropped, in the output of
// EXPLAIN (ANALYZE, BUFFERS, TIMING OFF) from either server. PostgreSQL does not show the index entries that a
// scan passes over, so they are estimated from the pages that the scan has read.
func ExaminedRows(plan []string, tables *regexp.Regexp) (rows int) {
	// Each search reads a page of each level of the index and the visibility map, and each row may have a page of its own.
	// A further page is full of entries, and holds at least entriesPerPage of them.
	const pagesPerSearch, searchesPerLoop, entriesPerPage = 4, 4, 100
	number := func(s string) int { n, _ := strconv.ParseFloat(s, 64); return int(n + 0.5) } // the patterns match digits
	isScan, loops, before, hasTotals := false, 0, 0, slices.ContainsFunc(plan, fastiFooter.MatchString)
	for _, line := range plan {
		if m := planStep.FindStringSubmatch(line); m != nil {
			scan := tableScan.FindStringSubmatch(line)
			if isScan, loops, before = scan != nil && tables.MatchString(scan[4]), number(m[2]), rows; isScan {
				rows += max(number(m[1]), 1) * loops
			}
		}
		if m := sharedPages.FindStringSubmatch(line); m != nil && isScan {
			passed := number(m[1]) - (rows - before) - pagesPerSearch*searchesPerLoop*loops
			rows = max(rows, number(m[1]), passed*entriesPerPage)
		}
		switch m := discardedRows.FindStringSubmatch(line); {
		case m == nil || !isScan:
		case m[3] != "": // they count as removed too, but were not read
			rows -= number(m[4])
		case hasTotals:
			rows += number(m[4])
		default:
			rows += number(m[4]) * loops
		}
	}
	return rows
}
