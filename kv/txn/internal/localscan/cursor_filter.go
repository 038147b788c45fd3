package localscan

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/indexkey"
	"github.com/dejaq/fasti/kv/storage/mvcc"
)

// A filter passes over unwanted entries in strides, which double in length while it finds nothing.
// After each stride it checks for cancellation, and considers a seek. The first two strides
// together cost about as much as a seek.
const firstStride, longestStride = 8, 1 << 12

// errPaused comes with the key at which an entryFilter has used up its allowance.
var errPaused = errors.New("localscan: the search for an entry has paused")

// entryFilter applies EntryHints to encoded entries, without decoding them. It belongs to a cursor.
type entryFilter struct {
	scan        *Scan
	comparisons []encodedComparison
	skippers    []keys.Skipper // by key of the index
	locator     []byte
	// prefix is the start of the entry that ended the last stride, up to the value that failed.
	prefix []byte
	// skipped counts the entries that have not passed, since it was last added to the scan's count.
	skipped int64
	// allowance is how many more entries may fail a comparison. At the last of them, next returns errPaused.
	allowance int
}

type encodedComparison struct {
	key    int
	value  []byte
	wanted [3]bool // by bytes.Compare + 1
}

// newEntryFilter returns nil if a scan wants all entries of its ranges.
func newEntryFilter(s *Scan) *entryFilter {
	hints, x := &s.spec.Hints, s.index.index
	if len(hints.Comparisons) == 0 && !hints.SkipLocked || s.spec.Order.Groups > 0 {
		return nil
	}
	f := &entryFilter{scan: s, allowance: math.MaxInt}
	if n := len(hints.Comparisons); n > 0 {
		for _, k := range x.Fields[:hints.Comparisons[n-1].Key] {
			f.skippers = append(f.skippers, keys.NewSkipper(k.Type, k.Order))
		}
	}
	for _, c := range hints.Comparisons {
		e := encodedComparison{key: c.Key, wanted: [3]bool{c.Below, c.Same, c.Over}}
		if c.Key == len(x.Fields) {
			e.value = s.codec.AppendKeyPrefix(nil, []vector.Datum{c.Value})
		} else {
			k := &x.Fields[c.Key]
			if e.value = keys.AppendIndexedDatum(nil, k.Type, k.Order, c.Value); k.Order.Desc {
				e.wanted = [3]bool{c.Over, c.Same, c.Below}
			}
		}
		f.comparisons = append(f.comparisons, e)
	}
	return f
}

// tailFilter returns the comparisons on the index's last key in the form that the directory tests
// fastest. It returns nil if there are none, or if the key's values are not eight bytes long.
func (f *entryFilter) tailFilter() (tails *mvcc.TailFilter) {
	if f == nil {
		return nil
	}
	all := f.scan.index.index.Fields
	for _, c := range f.comparisons {
		if c.key != len(all)-1 || keys.Width(all[c.key].Type) != 8 {
			continue
		}
		if tails == nil {
			tails = &mvcc.TailFilter{Hi: math.MaxUint64, TailOf: indexkey.Tail}
		}
		value := binary.BigEndian.Uint64(c.value[1:]) // after the byte that says "not NULL"
		if !c.wanted[0] {
			tails.Lo = max(tails.Lo, value)
		}
		if !c.wanted[2] {
			tails.Hi = min(tails.Hi, value)
		}
	}
	return tails
}

// next returns the next entry of a scanner that passes the filter. A nil filter passes all.
func (f *entryFilter) next(s keyScanner, backward bool) (key, value []byte, ok bool, err error) {
	key, value, ok, err = f.search(s, backward)
	if f != nil && f.skipped > 0 {
		f.scan.skipped.Add(f.skipped)
		f.skipped = 0
	}
	return key, value, ok, err
}

func (f *entryFilter) search(s keyScanner, backward bool) (key, value []byte, ok bool, err error) {
	for stride, left := firstStride, firstStride; ; {
		if backward {
			key, value, ok, err = s.PrevEntry()
		} else {
			key, value, ok, err = s.NextEntry()
		}
		if !ok || err != nil || f == nil {
			return key, value, ok, err
		}
		failed, at := f.compare(key)
		if failed == nil {
			if ok, err = f.available(key, value); ok || err != nil {
				return key, value, err == nil, err
			}
		} else if f.allowance--; f.allowance == 0 {
			f.skipped++
			return key, nil, false, errPaused
		}
		f.skipped++
		if left--; left == 0 {
			if ctx := f.scan.ctx; ctx.Err() != nil {
				return nil, nil, false, context.Cause(ctx)
			}
			if stride = min(2*stride, longestStride); failed != nil && !backward && f.seekPast(s, key, failed, at) {
				stride = firstStride
			}
			left = stride
		}
		if failed != nil && !backward {
			n := s.SkipEntries(min(left, f.allowance)-1, f.rejects)
			left, f.allowance, f.skipped = left-n, f.allowance-n, f.skipped+int64(n)
		}
	}
}

// compare returns the first comparison that an entry fails, and the offset in the key of the value
// that was compared. A malformed entry fails none, and so is reported by whoever decodes it.
func (f *entryFilter) compare(key []byte) (failed *encodedComparison, at int) {
	at = keys.RowOffset + 4 // after the index ID
	for i, k := 0, 0; i < len(f.comparisons); i++ {
		c := &f.comparisons[i]
		for ; k < c.key; k++ {
			n := f.skippers[k].Len(key[at:])
			if n < 0 {
				return nil, 0
			}
			at += n
		}
		if !c.wanted[c.order(key[at:])+1] {
			return c, at
		}
	}
	return nil, 0
}

// order compares the encoded value at the start of rest with the comparison's value. No encoded value
// is a prefix of another, so the bytes that follow the value do not matter.
func (c *encodedComparison) order(rest []byte) int {
	return bytes.Compare(rest[:min(len(rest), len(c.value))], c.value)
}

func (f *entryFilter) rejects(key []byte) bool {
	failed, _ := f.compare(key)
	return failed != nil
}

// seekPast implements a skip scan. Entries that agree in their leading keys are sorted by the next
// key, so those that fail a comparison on it are neighbours. If two strides have ended among the same
// leading keys, there are probably many more, and seekPast moves the scanner past the failing ones.
func (f *entryFilter) seekPast(s keyScanner, key []byte, failed *encodedComparison, at int) bool {
	if !bytes.Equal(f.prefix, key[:at]) {
		f.prefix = append(f.prefix[:0], key[:at]...)
		return false
	}
	switch order := failed.order(key[at:]); {
	case order < 0:
		s.SkipTo(keys.AppendEnd(slices.Concat(f.prefix, failed.value)))
	case order == 0 && failed.wanted[2]:
		s.SkipTo(keys.AppendAfter(nil, slices.Concat(f.prefix, failed.value)))
	default:
		s.SkipTo(keys.AppendAfter(nil, f.prefix))
	}
	return true
}

// available reports false if the scan leaves out locked rows, and an entry's row is locked.
func (f *entryFilter) available(key, value []byte) (ok bool, err error) {
	hints := &f.scan.spec.Hints
	if !hints.SkipLocked {
		return true, nil
	}
	if f.locator, err = indexkey.AppendLocator(f.locator[:0], f.scan.view, key, value); err != nil {
		return false, err
	}
	id, shard, rowKey, err := mvcc.SplitLocator(f.locator)
	if err != nil {
		return false, err
	}
	g := f.scan.env.Host.Group(id)
	return g == nil || !g.Locks().LockedByOther(f.scan.index.txn, hints.Strength, shard, rowKey), nil
}
