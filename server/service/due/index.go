package due

import (
	"math"
	"unicode/utf8"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/service/notify"
	"github.com/dejaq/fasti/sql/value"
)

const (
	// never is the due time of a shard that has no entry in the future.
	never = math.MaxInt64
	// maxChannel and maxPayload are PostgreSQL's limits in bytes.
	maxChannel = 63
	maxPayload = 7999
	// indexIDLen is the length of the ID with which the key of an entry begins.
	indexIDLen = 4
)

// dueIndex is what a timer uses of a table's descriptor. It is comparable. Due times are values of
// the due column throughout this package, unless their name says otherwise.
type dueIndex struct {
	table, storage, id schema.TableID
	purpose            schema.IndexPurpose
	channel            string
	clock              schema.Deadline // only its Unit and Zone are set
	timeType           types.Type
	// lacksZone says that the column has local times, but the table has no time_zone; see zones.go.
	lacksZone bool
	// isByFirst says that the entries begin with the due_by value, and not with the due time.
	hasBy, isByFirst bool
	byType           types.Type
}

// indexOf returns the index that has the entries for t's due_column or ttl_column, if t is not nil and has
// that option.
func indexOf(t *schema.Table, purpose schema.IndexPurpose) (dueIndex, bool) {
	if t == nil {
		return dueIndex{}, false
	}
	d, ok := t.Deadline(purpose)
	if !ok {
		return dueIndex{}, false
	}
	stored := d.Index
	if stored.State != schema.IndexReady {
		stored = t.DueSubstitute()
	}
	if stored == nil {
		return dueIndex{}, false // the index is about to be built, and the timer then catches up
	}
	x := dueIndex{
		table: t.ID, storage: t.Storage(), id: stored.ID, purpose: purpose, isByFirst: stored.Keys[0].Column == d.By,
		clock: schema.Deadline{Unit: d.Unit, Zone: d.Zone}, timeType: t.Columns[d.Column].Type,
		lacksZone: t.Columns[d.Column].IsLocal() && d.Zone == "",
		channel:   notify.ChannelPrefix(t.Database) + Channel(t),
	}
	if d.By >= 0 {
		x.hasBy, x.byType = true, t.Columns[d.By].Type
	}
	return x, true
}

// asStored returns x as indexOf does, without the zone that listeners have given it.
func (x *dueIndex) asStored() dueIndex {
	stored := *x
	if stored.lacksZone {
		stored.clock.Zone = ""
	}
	return stored
}

// truncate cuts s to at most n bytes, between two characters.
func truncate(s string, n int) string {
	if len(s) <= n {
		return s
	}
	for n > 0 && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}

// Channel returns the channel of a table, which is cut as LISTEN cuts an identifier.
func Channel(t *schema.Table) string { return truncate(t.Name+"_due", maxChannel) }

// split returns the due time in the key of an entry, or never for NULL, its encoded due_by value, and the row's key.
func (x *dueIndex) split(entry []byte) (at int64, by, rowKey []byte, err error) {
	rest := entry[indexIDLen:]
	if x.isByFirst {
		if by, rest, err = x.cutValue(rest); err != nil {
			return 0, nil, nil, err
		}
	}
	d, rest, err := keys.DecodeIndexed(rest, x.timeType, keys.Order{})
	if at = d.I; d.Null {
		at = never
	}
	if err == nil && x.hasBy && !x.isByFirst {
		by, rest, err = x.cutValue(rest)
	}
	return at, by, rest, err
}

// cutValue splits the encoded due_by value off the beginning of a key.
func (x *dueIndex) cutValue(key []byte) (by, rest []byte, err error) {
	if rest, err = keys.Skip(key, x.byType, true); err != nil {
		return nil, nil, err
	}
	return key[:len(key)-len(rest)], rest, nil
}

// spanKey returns the bytes by which the schedule finds the span of an encoded due_by value.
func (x *dueIndex) spanKey(by []byte) string {
	if !x.isByFirst {
		return ""
	}
	return string(by)
}

// payload returns the text of an encoded due_by value. It is empty for NULL, and without due_by.
func (x *dueIndex) payload(by []byte) (string, error) {
	if !x.hasBy {
		return "", nil
	}
	d, _, err := keys.DecodeIndexed(by, x.byType, keys.Order{})
	if err != nil || d.Null {
		return "", err
	}
	return truncate(value.Text(x.byType, d, value.Default()), maxPayload), nil
}
