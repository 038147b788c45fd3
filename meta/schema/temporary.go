package schema

import (
	"strconv"
	"strings"
)

const temporaryPrefix = "pg_temp_"

// TemporaryOf returns the namespace of a session's temporary objects.
func TemporaryOf(session uint64) string { return temporaryPrefix + strconv.FormatUint(session, 10) }

// TemporaryNamespace reports whether a namespace is that of some session's temporary
// objects.
func TemporaryNamespace(name string) bool { return strings.HasPrefix(name, temporaryPrefix) }

// TemporarySession returns the session to which a temporary namespace belongs.
func TemporarySession(name string) (session uint64, ok bool) {
	number, ok := strings.CutPrefix(name, temporaryPrefix)
	session, _ = strconv.ParseUint(number, 10, 64)
	return session, ok
}
