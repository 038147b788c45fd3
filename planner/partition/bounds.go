package partition

import (
	"cmp"
	"encoding/binary"
	"slices"
	"sort"
	"strings"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
	"github.com/dejaq/fasti/sql/value/pghash"
)

// The words among schema.PartitionBound.Values.
const (
	Null     = "NULL"
	MinValue = "MINVALUE"
	MaxValue = "MAXVALUE"
)

// None stands for no partition.
const None = -1

// Keys are compared in the encoding of keys.AppendNullable, in which a value begins with firstValue
// and NULL is afterValues. The other marks sort around those.
const (
	minMark     = "\x00"
	firstValue  = "\x01"
	afterValues = "\x02"
	maxMark     = "\x03"
	afterAll    = "\xff"
)

// Bounds finds the partitions of one table by its keys. It is plain data.
type Bounds struct {
	Strategy schema.Strategy
	Types    []types.Type
	// Entries are sorted, and do not overlap.
	Entries []Entry
	// Default is the position of the default partition, or None.
	Default int
}

// Entry assigns some keys to the partition at position Child. These are the encoded keys in
// [Low, High), or the keys whose hash has the Remainder.
type Entry struct {
	Low, High          string
	Modulus, Remainder int
	Child              int
}

// Load returns the bounds of the partitions of parent. If the last partition is a new one whose
// bound is empty or overlaps another, the error is the one that its DDL reports.
func Load(parent *schema.Table, children []*schema.Table) (Bounds, error) {
	b := Bounds{Strategy: parent.Partitioning.Strategy, Types: parent.PartitionKeyTypes(), Default: None}
	settings := value.Default()
	for i, child := range children {
		switch {
		case !child.PartitionOf.IsDefault:
			if err := b.add(i, child, settings); err != nil {
				return b, err
			}
		case b.Default != None:
			return b, invalid("partition \"%s\" conflicts with existing default partition \"%s\"", child.Name, children[b.Default].Name)
		default:
			b.Default = i
		}
	}
	slices.SortFunc(b.Entries, func(x, y Entry) int {
		return cmp.Or(strings.Compare(x.Low, y.Low), x.Modulus-y.Modulus, x.Remainder-y.Remainder, x.Child-y.Child)
	})
	b.Entries = slices.Compact(b.Entries) // a list may repeat a value
	return b, b.checkOverlap(children)
}

// FirstValue returns the value of the first key in the Low or High of a range. ok is false for MINVALUE and MAXVALUE.
func (b *Bounds) FirstValue(bound string) (d vector.Datum, ok bool) {
	if !strings.HasPrefix(bound, firstValue) {
		return d, false
	}
	d, _, err := keys.DecodeValue([]byte(bound), b.Types[0], true)
	return d, err == nil
}

func invalid(format string, args ...any) error {
	return sqlerr.New(sqlerr.InvalidObjectDefinition, format, args...)
}

func (b *Bounds) add(position int, child *schema.Table, settings *value.Settings) error {
	bound, width := child.PartitionOf, len(b.Types)
	switch {
	case b.Strategy == schema.ByHash && bound.Remainder < bound.Modulus:
		b.Entries = append(b.Entries, Entry{Modulus: int(bound.Modulus), Remainder: int(bound.Remainder), Child: position})
	case b.Strategy == schema.ByList:
		for i := range bound.Values {
			key, err := b.encodeBound(bound.Values[i:i+1], settings)
			if err != nil {
				return err
			}
			b.Entries = append(b.Entries, Entry{Low: key, High: key + minMark, Child: position})
		}
	case b.Strategy == schema.ByRange && len(bound.Values) == 2*width:
		low, lowErr := b.encodeBound(bound.Values[:width], settings)
		high, highErr := b.encodeBound(bound.Values[width:], settings)
		if err := cmp.Or(lowErr, highErr); err != nil {
			return err
		}
		if low >= high {
			return invalid("empty range bound specified for partition \"%s\"", child.Name)
		}
		b.Entries = append(b.Entries, Entry{Low: low, High: high, Child: position})
	default:
		return invalid("invalid bound of partition \"%s\"", child.Name)
	}
	return nil
}

func (b *Bounds) encodeBound(values []string, settings *value.Settings) (string, error) {
	var key []byte
	for i, v := range values {
		switch v {
		case MinValue:
			return string(key) + minMark, nil
		case MaxValue:
			return string(key) + maxMark, nil
		case Null:
			return afterValues, nil
		}
		d, err := value.Parse(b.Types[i], literalText(v), settings)
		if err != nil {
			return "", err
		}
		key = keys.AppendNullable(key, b.Types[i], d)
	}
	return string(key), nil
}

func (b *Bounds) checkOverlap(children []*schema.Table) error {
	overlap := func(x, y int) error {
		return invalid("partition \"%s\" would overlap partition \"%s\"", children[max(x, y)].Name, children[min(x, y)].Name)
	}
	for i := 1; i < len(b.Entries); i++ {
		previous, e := b.Entries[i-1], b.Entries[i]
		switch {
		case b.Strategy != schema.ByHash:
			if e.Low < previous.High {
				return overlap(previous.Child, e.Child)
			}
		case e.Modulus%previous.Modulus != 0:
			return invalid("every hash partition modulus must be a factor of the next larger modulus")
		default:
			if other := findHash(b.Entries[:i], uint64(e.Remainder)); other != None {
				return overlap(other, e.Child)
			}
		}
	}
	return nil
}

// Renumber gives the partitions new positions, in the order of their bounds and with the default
// partition last. PostgreSQL scans them in that order. It returns their former positions.
func (b *Bounds) Renumber() (former []int) {
	moved := make(map[int]int, len(b.Entries))
	for i := range b.Entries {
		e := &b.Entries[i]
		if _, ok := moved[e.Child]; !ok {
			moved[e.Child], former = len(former), append(former, e.Child)
		}
		e.Child = moved[e.Child]
	}
	if b.Default != None {
		b.Default, former = len(former), append(former, b.Default)
	}
	return former
}

// Find returns the position of the partition that takes a key, or None.
func (b *Bounds) Find(key []vector.Datum) int {
	if b.Strategy == schema.ByHash {
		var hash uint64
		for i, d := range key {
			hash = Hash(hash, vector.KindOf(b.Types[i]), d)
		}
		return findHash(b.Entries, hash)
	}
	if b.Strategy == schema.ByRange && slices.ContainsFunc(key, func(d vector.Datum) bool { return d.Null }) {
		return b.Default
	}
	encoded := b.encode(key)
	if i := b.firstEndingAfter(encoded); i < len(b.Entries) && b.Entries[i].Low <= encoded {
		return b.Entries[i].Child
	}
	return b.Default
}

// encode returns the encoding of a key, or of its first values.
func (b *Bounds) encode(key []vector.Datum) string {
	var encoded []byte
	for i, d := range key {
		encoded = keys.AppendNullable(encoded, b.Types[i], d)
	}
	return string(encoded)
}

func (b *Bounds) firstEndingAfter(key string) int {
	return sort.Search(len(b.Entries), func(i int) bool { return b.Entries[i].High > key })
}

// findHash searches the entries of each modulus for the remainder of a hash.
func findHash(entries []Entry, hash uint64) int {
	for len(entries) > 0 {
		modulus := entries[0].Modulus
		n := sort.Search(len(entries), func(i int) bool { return entries[i].Modulus > modulus })
		i, found := slices.BinarySearchFunc(entries[:n], int(hash%uint64(modulus)), func(e Entry, r int) int { return e.Remainder - r })
		if found {
			return entries[i].Child
		}
		entries = entries[n:]
	}
	return None
}

// Hashable reports whether Hash agrees with PostgreSQL for a type. It has to agree, because pg_dump
// loads each partition directly.
func Hashable(t types.Type) bool {
	return slices.Contains([]types.ID{
		types.Bool, types.Int2, types.Int4, types.Int8, types.OID, types.Date, types.Time, types.Timestamp, types.Timestamptz,
		types.Text, types.Varchar, types.Name, types.Bytea, types.UUID,
	}, t.ID)
}

// Hash adds one value of a Hashable type to the hash of a key, which starts as 0.
func Hash(hash uint64, kind vector.Kind, d vector.Datum) uint64 {
	const seed, increment = 0x7A5B22367996DCFD, 0x49a0f4dd15e5a8e3 // those of PostgreSQL
	var own uint64
	switch {
	case d.Null:
		return hash
	case kind == vector.Bytes:
		own = pghash.Bytes([]byte(d.S), seed)
	case kind == vector.Word128:
		own = pghash.Bytes(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, d.W[0]), d.W[1]), seed)
	default:
		own = pghash.Int(d.I, seed)
	}
	return hash ^ (own + increment + hash<<54 + hash>>7)
}
