package store

import (
	"errors"
	"fmt"
	"strings"

	"github.com/cockroachdb/pebble/v2"
)

// DamageError says that bytes on a disk are not what was written there.
type DamageError struct {
	Path string // of the file; "" when it is not known
	// Offset and Length are the damaged block, in bytes; 0 when the file as a whole is.
	Offset, Length uint64
	Reason         string
}

func (e *DamageError) Error() string {
	at := ""
	if e.Length > 0 {
		at = fmt.Sprintf(" in the block of %d bytes at %d", e.Length, e.Offset)
	}
	path := e.Path
	if path == "" {
		path = "store"
	}
	return fmt.Sprintf("%s is damaged%s: %s", path, at, e.Reason)
}

// Damage returns what err of a read says about damaged bytes, nil when it is about something
// else.
func Damage(err error) *DamageError {
	if d, ok := errors.AsType[*DamageError](err); ok {
		return d
	}
	if err == nil || !pebble.IsCorruptionError(err) {
		return nil
	}
	if i := pebble.ExtractDataCorruptionInfo(err); i != nil {
		return damageAt(i.Path, i.Details)
	}
	return damageAt("", err)
}

// damageAt reads where a block is from the text of Pebble's error, which has it alone:
// "block OFFSET/LENGTH: reason".
func damageAt(path string, err error) *DamageError {
	e := &DamageError{Path: path, Reason: strings.TrimPrefix(err.Error(), "pebble/table: ")}
	if _, at, ok := strings.Cut(e.Reason, "block "); ok {
		if n, _ := fmt.Sscanf(at, "%d/%d:", &e.Offset, &e.Length); n == 2 {
			_, e.Reason, _ = strings.Cut(at, ": ")
		}
	}
	return e
}

// Corruption wraps an error about a value that has a valid checksum but makes no sense, so that Damage reports it.
func Corruption(err error) error { return corruptValueError{err} }

type corruptValueError struct{ error }

func (corruptValueError) Unwrap() error { return pebble.ErrCorruption }
