package txn

import (
	"context"
	"errors"
	"fmt"

	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// Fetch appends the rows that the locators of the given rows name to dst, in that
// order and as the statement sees them: the columns with the given ordinals, or
// Locator. The locators are of rows that the statement sees.
func (t *Txn) Fetch(ctx context.Context, tbl *schema.Table, columns []int, locators *vector.Vector, rows vector.Rows, dst *vector.Builder) error {
	_, err := t.fetch(ctx, tbl, columns, locators, rows.Selection(), dst, true)
	return err
}

// FetchSome is Fetch of the first of the rows, which may be in any order. It stops after about
// mvcc.MorselBytes, because rows can be wide, and returns how many it has appended: at least one.
func (t *Txn) FetchSome(ctx context.Context, tbl *schema.Table, columns []int, locators *vector.Vector, rows []uint16, dst *vector.Builder) (int, error) {
	return t.fetch(ctx, tbl, columns, locators, rows, dst, false)
}

func (t *Txn) fetch(ctx context.Context, tbl *schema.Table, columns []int, locators *vector.Vector, sel []uint16, dst *vector.Builder, all bool) (count int, err error) {
	w, err := t.writes(ctx, tbl)
	if err != nil {
		return 0, err
	}
	if t.db.shared() {
		return t.fetchRemote(ctx, tbl, columns, locators, sel, dst, all)
	}
	written, err := t.written(ctx, tbl.Storage())
	if err != nil {
		return 0, err
	}
	own := &ownVersions{}
	for i, row := range sel {
		l := locators.Bytes(int(row))
		g, shard, key, err := mvcc.SplitLocator(l)
		if err != nil {
			return 0, err
		}
		if len(sel) == 1 {
			err = t.keyBarrier(ctx, g, shard, key)
		} else {
			err = t.barrier(ctx, g, shard.Table)
		}
		if err != nil {
			return 0, err
		}
		if len(written) > 0 {
			own.want(l, i)
		}
	}
	if err := own.fill(written); err != nil {
		return 0, err
	}
	s, err := mvcc.NewScanner(t.db.opts.Data.Reader(), w.codec, t.readTS, true)
	if err != nil {
		return 0, err
	}
	s.ReadOnly(columns)
	m := t.db.morsels.Get().(*Morsel) //nolint:errcheck // the pool holds only *Morsel
	defer func() {
		m.rows.Reset()
		t.db.morsels.Put(m)
		err = errors.Join(err, s.Close())
	}()
	for count < len(sel) && (all || count == 0) {
		for m.rows.Reset(); count < len(sel) && !m.rows.Full(); count++ {
			if count%prefetchRows == 0 && len(sel) > 1 {
				var ahead [prefetchRows][]byte
				n := min(prefetchRows, len(sel)-count)
				for i := range n {
					ahead[i] = locators.Bytes(int(sel[count+i]))
				}
				t.db.directory().Prefetch(ahead[:n])
			}
			l, before := locators.Bytes(int(sel[count])), m.rows.Rows()
			s.SeekKey(l, own.overlay(l, count))
			if _, err := s.Fill(&m.rows); err != nil {
				return 0, err
			}
			if m.rows.Rows() != before+1 {
				return 0, fmt.Errorf("txn: table %s has no row %x", tbl.Name, l)
			}
		}
		if err := appendColumns(dst, &m.rows, columns); err != nil {
			return 0, err
		}
	}
	return count, nil
}

func (t *Txn) fetchRemote(ctx context.Context, tbl *schema.Table, columns []int, locators *vector.Vector, sel []uint16, dst *vector.Builder, all bool) (count int, err error) {
	f, err := t.newRowFetcher(ctx, tbl, columns)
	if err != nil {
		return 0, err
	}
	list := make([][]byte, len(sel))
	for i, row := range sel {
		list[i] = locators.Bytes(int(row))
	}
	x, err := f.start(list)
	for err == nil && !x.done() && (all || count == 0) {
		var n int
		n, err = x.next(ctx, dst)
		count += n
	}
	if err == nil && count != len(list)-len(x.pending) {
		err = fmt.Errorf("txn: table %s lacks %d of %d rows", tbl.Name, len(list)-len(x.pending)-count, len(list))
	}
	return count, err
}

// appendColumns appends some columns of all rows of a morsel to dst.
func appendColumns(dst *vector.Builder, m *mvcc.Morsel, columns []int) error {
	cols := make([]vector.Vector, len(columns))
	b := vector.Batch{Len: m.Rows(), Cols: make([]*vector.Vector, len(columns))}
	for i, c := range columns {
		if err := m.Decode(c, 0, b.Len, &cols[i]); err != nil {
			return err
		}
		b.Cols[i] = &cols[i]
	}
	return dst.Append(&b)
}

// ownVersions looks some keys up among the transaction's own writes: want all, then
// Txn.seen, then ask.
type ownVersions struct {
	places map[string]int // place in values of a store key without its version
	values []ownVersion
	of     []int // place, by the number given to want
}

type ownVersion struct {
	value []byte // empty for a tombstone
	found bool
	// unseen is set by Txn.latest for a value that the statement does not see.
	unseen bool
}

// want asks for a key under a number; numbers come in order, from 0.
func (o *ownVersions) want(locator []byte, number int) {
	if o.places == nil {
		o.places = make(map[string]int)
	}
	p, ok := o.places[string(locator)]
	if !ok {
		p = len(o.values)
		o.places[string(locator)] = p
		o.values = append(o.values, ownVersion{})
	}
	for len(o.of) <= number {
		o.of = append(o.of, -1)
	}
	o.of[number] = p
}

// get returns what the transaction wrote last for the key under a number.
func (o *ownVersions) get(number int) (value []byte, found bool) {
	if number >= len(o.of) || o.of[number] < 0 {
		return nil, false
	}
	v := o.values[o.of[number]]
	return v.value, v.found
}

// overlay returns get's answer in the form that scanners take, nil for none.
func (o *ownVersions) overlay(locator []byte, number int) *mvcc.Overlay {
	v, ok := o.get(number)
	if !ok {
		return nil
	}
	return mvcc.NewOverlay([]mvcc.OverlayEntry{{Key: locator, Value: v}})
}

// seen fills o with what the statement sees of the transaction's own writes to a
// table.
func (t *Txn) seen(ctx context.Context, id schema.TableID, o *ownVersions) error {
	all, err := t.written(ctx, id)
	if err != nil {
		return err
	}
	return o.fill(all)
}

// fill looks the wanted keys up among the writes.
func (o *ownVersions) fill(all map[schema.GroupID]*written) error {
	for _, w := range all {
		for key, at := range o.places {
			value, ok, err := w.older.Get([]byte(key))
			if err != nil {
				return err
			}
			if ok {
				o.values[at] = ownVersion{value: value, found: true}
			}
		}
		err := w.each(func(key []byte, k *mvcc.Write) {
			if at, ok := o.places[string(key)]; ok {
				o.values[at] = ownVersion{value: k.Value, found: true}
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}
