package due

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"unicode/utf8"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/notify"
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
	// repeatsBeforeSeek is how many entries with the same time and value are read one by one. The
	// others are skipped by a seek, which costs about as much as those steps.
	repeatsBeforeSeek = 16
)

// dueIndex is what a timer uses of a table's descriptor. It is comparable. Due times are values of
// the due column throughout this package, unless their name says otherwise.
type dueIndex struct {
	table, storage, id schema.TableID
	purpose            schema.IndexPurpose
	channel            string
	clock              schema.Deadline // only its Unit is set
	timeType           types.Type
	hasBy              bool
	byType             types.Type
}

// indexOf returns the index of t's due_column or ttl_column, if t is not nil and has that option.
func indexOf(t *schema.Table, purpose schema.IndexPurpose) (dueIndex, bool) {
	if t == nil {
		return dueIndex{}, false
	}
	d, ok := t.Deadline(purpose)
	if !ok {
		return dueIndex{}, false
	}
	x := dueIndex{
		table: t.ID, storage: t.Storage(), id: d.Index.ID, purpose: purpose,
		clock: schema.Deadline{Unit: d.Unit}, timeType: t.Columns[d.Column].Type,
		channel: notify.ChannelPrefix(t.Database) + truncate(t.Name+"_due", maxChannel), // as LISTEN truncates the identifier
	}
	if d.By >= 0 {
		x.hasBy, x.byType = true, t.Columns[d.By].Type
	}
	return x, true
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

// dueTime returns the due time in the key of an entry, or never for NULL, and the rest of the key.
func (x *dueIndex) dueTime(entry []byte) (at int64, rest []byte, err error) {
	d, rest, err := keys.DecodeIndexed(entry[indexIDLen:], x.timeType, keys.Order{})
	if d.Null {
		return never, rest, err
	}
	return d.I, rest, err
}

// split returns the due time in the key of an entry, its encoded due_by value, and the row's key.
func (x *dueIndex) split(entry []byte) (at int64, by, rowKey []byte, err error) {
	at, rest, err := x.dueTime(entry)
	if err != nil || !x.hasBy {
		return at, nil, rest, err
	}
	if rowKey, err = keys.Skip(rest, x.byType, true); err != nil {
		return 0, nil, nil, err
	}
	return at, rest[:len(rest)-len(rowKey)], rowKey, nil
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

// snapshot reads a due index in one group at one timestamp.
type snapshot struct {
	index   *dueIndex
	group   schema.GroupID
	scanner *mvcc.Scanner
	// The remaining fields serve the lookup of rows.
	table  *schema.Table
	stored *mvcc.View
	at     schema.Timestamp
}

// bound returns the store key that separates the entries of a shard which are due before a time
// from the others. Entries with NULL are beyond every bound.
func (s *snapshot) bound(shard schema.ShardID, at int64) []byte {
	key := binary.BigEndian.AppendUint32(keys.AppendIndexPrefix(nil, s.group, shard), uint32(s.index.id))
	if narrow := s.index.timeType.ID == types.Int4; narrow && at > math.MaxInt32 {
		return keys.AppendEnd(keys.AppendNotNull(key, true))
	} else if narrow {
		at = max(at, math.MinInt32)
	}
	return keys.AppendEnd(keys.AppendIndexedDatum(key, s.index.timeType, keys.Order{}, vector.IntDatum(at)))
}

// eachValue calls visit with the encoded due_by values of a shard's entries that are due in
// [from, to), until visit returns false. It may leave out repetitions of a value.
func (s *snapshot) eachValue(shard schema.ShardID, from, to int64, visit func(by []byte) (more bool, err error)) error {
	end := s.bound(shard, to)
	s.scanner.Seek(s.bound(shard, from), end, nil)
	var previous []byte // the last key, without its row key
	for repeats := 0; ; {
		key, _, ok, err := s.scanner.NextEntry()
		if !ok || err != nil {
			return err
		}
		_, by, rowKey, err := s.index.split(key[keys.RowOffset:])
		if err != nil {
			return err
		}
		if prefix := key[:len(key)-len(rowKey)]; !bytes.Equal(prefix, previous) {
			previous, repeats = append(previous[:0], prefix...), 0
			if more, err := visit(by); !more || err != nil {
				return err
			}
		} else if repeats++; repeats == repeatsBeforeSeek {
			s.scanner.Seek(keys.AppendAfter(nil, prefix), end, nil)
		}
	}
}

// first returns the earliest due time of a shard in [from, to), or never.
func (s *snapshot) first(shard schema.ShardID, from, to int64) (int64, error) {
	s.scanner.Seek(s.bound(shard, from), s.bound(shard, to), nil)
	key, _, ok, err := s.scanner.NextEntry()
	if !ok || err != nil {
		return never, err
	}
	at, _, err := s.index.dueTime(key[keys.RowOffset:])
	return at, err
}

// has reports whether a shard has an entry.
func (s *snapshot) has(shard schema.ShardID, entry []byte) (bool, error) {
	// The encodings are free of prefixes, so the range holds no other entry.
	from, to := keys.Bounds(append(keys.AppendIndexPrefix(nil, s.group, shard), entry...))
	s.scanner.Seek(from, to, nil)
	_, _, ok, err := s.scanner.NextEntry()
	return ok, err
}

// eachRow calls visit with the due time and the encoded due_by value of those rows that exist and
// have a due time. It leaves out the rows that are stored by column, and reports whether there were any.
func (s *snapshot) eachRow(rows []lockedRow, visit func(at int64, by []byte) error) (hasPacked bool, err error) {
	if len(rows) == 0 {
		return false, nil
	}
	codec, err := mvcc.NewCodec(s.table) // the reader's codec may lack columns that were added since
	if err != nil {
		return false, err
	}
	seeker := mvcc.NewSeeker(s.stored)
	defer func() { err = errors.Join(err, seeker.Close()) }()
	d, _ := s.table.Deadline(s.index.purpose)
	for _, row := range rows {
		v, err := seeker.Get(append(keys.AppendRowPrefix(nil, s.group, row.shard), row.key...), mvcc.Query{At: s.at})
		stored := v.Value
		if err != nil {
			return hasPacked, err
		}
		if hasPacked = hasPacked || mvcc.InPart(stored); len(stored) == 0 || mvcc.InPart(stored) || mvcc.IsStub(stored) {
			continue
		}
		values, err := codec.Row([]byte(row.key), stored)
		if err != nil {
			return hasPacked, err
		}
		if values[d.Column].Null {
			continue
		}
		var by []byte
		if s.index.hasBy {
			by = keys.AppendIndexedDatum(nil, s.index.byType, keys.Order{}, values[d.By])
		}
		if err := visit(values[d.Column].I, by); err != nil {
			return hasPacked, err
		}
	}
	return hasPacked, nil
}
