package resolve

import (
	"errors"
	"strings"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// WithPosition gives err the position pos (0-based) unless it has one.
func WithPosition(err error, pos int) error {
	if e, ok := errors.AsType[*sqlerr.Error](err); ok && pos >= 0 {
		return e.At(pos)
	}
	return err
}

// WithoutPosition removes the position of an error: utility statements give none.
func WithoutPosition(err error) error {
	if e, ok := errors.AsType[*sqlerr.Error](err); ok {
		e.Pos = 0
	}
	return err
}

// SystemTableError is the error of a statement that would change a system table.
func SystemTableError(name string) *sqlerr.Error {
	return sqlerr.New(sqlerr.InsufficientPrivilege, "permission denied: \"%s\" is a system catalog", name)
}

// PermissionError returns an error with the code 42501 (insufficient_privilege).
func PermissionError(format string, args ...any) *sqlerr.Error {
	return sqlerr.New(sqlerr.InsufficientPrivilege, format, args...)
}

// JoinName joins the parts of a qualified name with dots, without quoting them.
func JoinName(parts []string) string { return strings.Join(parts, ".") }

// KeptTableError refuses to change a kept table.
func KeptTableError(name string) error {
	return sqlerr.New(sqlerr.WrongObjectType, "kept table \"%s\" can only be read or dropped", name).
		WithHint("Bring it back with fasti.undrop, or copy its rows.")
}
