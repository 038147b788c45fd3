package record

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Omissions counts the lines and cells that are not loaded. A key names their kind with its plural
// ending, as in "empty line(s)". The zero value is ready for use.
type Omissions map[string]int64

// Add counts n things of a kind.
func (o *Omissions) Add(kind string, n int64) {
	if n == 0 {
		return
	}
	if *o == nil {
		*o = Omissions{}
	}
	(*o)[kind] += n
}

// AddAll adds the counts of other.
func (o *Omissions) AddAll(other Omissions) {
	for kind, n := range other {
		o.Add(kind, n)
	}
}

func (o Omissions) String() string {
	var counts []string
	for _, kind := range slices.Sorted(maps.Keys(o)) {
		ending := "s"
		if o[kind] == 1 {
			ending = ""
		}
		counts = append(counts, fmt.Sprint(o[kind], " ", strings.Replace(kind, "(s)", ending, 1)))
	}
	return strings.Join(counts, ", ")
}
