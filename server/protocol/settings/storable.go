package settings

import (
	_ "embed"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/meta/cluster"
)

// storableList has levels, each followed by the parameters that it has made settable. The first list is that of
// cluster.MinLevel, because no cluster can roll back further.
//
//go:embed storable.txt
var storableList string

// StorableFrom returns the lowest cluster level at which a role, a database or a function may store a value of a
// parameter. A release that cannot set the parameter would refuse their logins or calls. A parameter that
// storable.txt lacks is new in this release, so adding one needs no further step.
func StorableFrom(name string) uint32 {
	if strings.Contains(name, ".") {
		return cluster.MinLevel // every release takes an unknown one for an application's own
	}
	var level uint32
	for word := range strings.FieldsSeq(storableList) {
		if n, err := strconv.ParseUint(word, 10, 32); err == nil {
			level = uint32(n)
		} else if strings.EqualFold(word, name) {
			return level
		}
	}
	return cluster.MaxLevel
}
