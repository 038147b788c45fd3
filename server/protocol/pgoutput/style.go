package pgoutput

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/value"
)

// Style says how a consumer wants its values. As in PostgreSQL, they follow the settings of its session, so that
// they equal those of its first copy. The zero Style leaves the values as the records have them.
type Style struct {
	Settings *value.Settings
	// UserType finds a type that is not built in.
	UserType func(oid uint32) (types.Type, bool)
}

// affects reports whether the settings can print a value of a type in another way than the defaults do.
func (s Style) affects(t types.Type) bool {
	if t = t.Base(); t.ID.IsArray() {
		return s.affects(t.Elem())
	}
	if t.ID.IsRange() {
		return s.affects(types.Of(t.ID.Subtype()))
	}
	wanted, stored := s.Settings, value.Default()
	switch t.ID {
	case types.Record:
		return t.Def != nil && slices.ContainsFunc(t.Def.Fields, func(f types.Field) bool { return s.affects(f.Type) })
	case types.Date, types.Timestamp:
		return wanted.DateStyle != stored.DateStyle
	case types.Timestamptz:
		return wanted.DateStyle != stored.DateStyle || wanted.Zone.String() != stored.Zone.String()
	case types.Interval:
		return wanted.IntervalStyle != stored.IntervalStyle
	case types.Float4, types.Float8:
		return wanted.ExtraFloatDigits <= 0
	case types.Bytea:
		return wanted.ByteaEscape
	default:
		return false
	}
}

// affectedColumns returns the types of the columns in a Relation message, with the zero Type for those that the
// settings do not affect. It returns nil if they affect none.
func (s Style) affectedColumns(relation []byte) (columns []types.Type) {
	const headLen, identityAndCountLen, flagsLen, typeLen = 5, 3, 1, 8
	if s.Settings == nil {
		return nil
	}
	// afterName skips so many bytes, and then a name.
	afterName := func(b []byte, skipped int) []byte {
		_, rest, _ := bytes.Cut(b[min(skipped, len(b)):], []byte{0})
		return rest
	}
	isAffected := false
	rest := afterName(afterName(afterName(relation, headLen), 0), identityAndCountLen+flagsLen)
	for ; len(rest) >= typeLen; rest = afterName(rest, typeLen+flagsLen) {
		oid := binary.BigEndian.Uint32(rest)
		t, isKnown := types.ByOID(oid)
		if !isKnown {
			t, isKnown = s.UserType(oid)
		}
		if isKnown && s.affects(t) {
			columns, isAffected = append(columns, t.Base()), true
		} else {
			columns = append(columns, types.Type{})
		}
	}
	if !isAffected {
		return nil
	}
	return columns
}

// restyle appends an Insert, Update or Delete message with the values of its affectedColumns printed again.
func (s Style) restyle(dst, message []byte, columns []types.Type) (_ []byte, err error) {
	const headLen, tupleHeadLen = 5, 3
	if len(message) < headLen {
		return nil, ErrCorrupt
	}
	for dst, message = append(dst, message[:headLen]...), message[headLen:]; len(message) > 0; {
		if len(message) < tupleHeadLen {
			return nil, ErrCorrupt
		}
		dst, message = append(dst, message[:tupleHeadLen]...), message[tupleHeadLen:]
		for _, t := range columns {
			if dst, message, err = s.restyleValue(dst, message, t); err != nil {
				return nil, err
			}
		}
	}
	return dst, nil
}

// restyleValue moves the first value of a tuple to dst.
func (s Style) restyleValue(dst, tuple []byte, t types.Type) (_, rest []byte, err error) {
	const headLen = 5
	if len(tuple) > 0 && tuple[0] == 'n' {
		return append(dst, 'n'), tuple[1:], nil
	}
	if len(tuple) < headLen || int(binary.BigEndian.Uint32(tuple[1:])) > len(tuple)-headLen {
		return nil, nil, ErrCorrupt
	}
	end := headLen + int(binary.BigEndian.Uint32(tuple[1:]))
	if t.ID != types.Invalid {
		stored := value.Default()
		stored.Restoring = true
		// A value of a composite type that has been altered since may no longer parse. It is sent as it is.
		if d, err := value.Parse(t, string(tuple[headLen:end]), stored); err == nil {
			start := len(dst) + headLen
			dst = value.Append(append(dst, tuple[:headLen]...), t, d, s.Settings)
			binary.BigEndian.PutUint32(dst[start-4:], uint32(len(dst)-start))
			return dst, tuple[end:], nil
		}
	}
	return append(dst, tuple[:end]...), tuple[end:], nil
}
