package config

import (
	"fmt"
	"slices"
	"strings"
)

const variablePrefix = "FASTI_"

func variableOf(flag string) string {
	return variablePrefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// checkSpelling refuses a variable that was probably meant for a flag, because the node would start without
// it, and perhaps open. Other unknown variables are normal: Kubernetes sets some for a service named fasti.
func (f *Flags) checkSpelling(flag string) error {
	bare := strings.NewReplacer("_", "", "-", "")
	wanted := bare.Replace(strings.ToUpper(flag))
	for _, entry := range f.Environment {
		name, _, _ := strings.Cut(entry, "=")
		rest, isOurs := strings.CutPrefix(strings.ToUpper(name), variablePrefix)
		if other := f.Set.Lookup(strings.ToLower(strings.ReplaceAll(rest, "_", "-"))); !isOurs || other != nil && variableOf(other.Name) == name {
			continue
		}
		rest = bare.Replace(rest)
		differsBy := func(suffix string) bool { return rest == wanted+suffix || rest+suffix == wanted }
		if slices.ContainsFunc([]string{"", "FILE", "DIR", "PATH"}, differsBy) || len(wanted) >= 4 && isOneTypoApart(rest, wanted) {
			return fmt.Errorf("unknown variable %s; write it as %s, or unset it", name, variableOf(flag))
		}
	}
	return nil
}

// isOneTypoApart reports whether one letter is missing, added or wrong, or two neighbours are swapped.
func isOneTypoApart(a, b string) bool {
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	return len(a) <= 1 && len(b) <= 1 || len(a) == 2 && len(b) == 2 && a[0] == b[1] && a[1] == b[0]
}
