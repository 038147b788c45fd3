package summary

import (
	"math"
	"math/bits"
	"slices"

	"github.com/dejaq/fasti/kv/base/portable"
	"github.com/dejaq/fasti/sql/sqlerr"
)

const (
	minPrecision, maxPrecision = 4, 18
	// An entry of a sparse Distinct has the first sparseBits of a hash, and then the rank of its other bits.
	sparseBits, rankBits = 26, 6
	entryBytes           = 4
)

// Distinct is the result and the state of hyperloglog (Flajolet et al., 2007). Its contents depend only on the
// set of values, so it merges in any order. The zero value is empty.
//
// A value's hash chooses one of 2^precision registers by its first bits. The register keeps the greatest rank,
// which is the position of the first 1 among the other bits. As long as a list of longer prefixes needs less
// room than the registers, that is kept instead, and the count is nearly exact.
type Distinct struct {
	precision int64
	registers []byte // nil while sparse
	// The first settled entries are ascending, and have different prefixes.
	entries []uint32
	settled int
}

// Add adds the hash of a value. The number of buckets is rounded up to a power of two.
func (d *Distinct) Add(buckets int32, hash uint64) error {
	if err := d.setPrecision(int64(bits.Len32(uint32(buckets - 1)))); err != nil {
		return err
	}
	rank := min(bits.LeadingZeros64(hash<<sparseBits), 64-sparseBits) + 1
	d.add(uint32(hash>>(64-sparseBits))<<rankBits | uint32(rank))
	return nil
}

func (d *Distinct) setPrecision(precision int64) error {
	switch {
	case precision == d.precision && precision != 0:
	case precision < minPrecision || precision > maxPrecision:
		return sqlerr.New(sqlerr.InvalidParameterValue, "the number of buckets must be between %d and %d", 1<<minPrecision, 1<<maxPrecision)
	case d.precision != 0:
		return sqlerr.New(sqlerr.InvalidParameterValue, "cannot combine hyperloglogs with different numbers of buckets")
	}
	d.precision = precision
	return nil
}

func (d *Distinct) add(entry uint32) {
	const leastUnsettled = 16
	if d.registers == nil {
		if d.entries = append(d.entries, entry); len(d.entries) > 2*d.settled+leastUnsettled {
			d.settle()
		}
		return
	}
	// The bits of the prefix that do not choose the register come before those of the entry's rank.
	rank := uint32(sparseBits-d.precision) + entry%(1<<rankBits)
	if rest := entry >> rankBits << rankBits << d.precision; rest != 0 {
		rank = uint32(bits.LeadingZeros32(rest)) + 1
	}
	register := &d.registers[entry>>(32-d.precision)]
	*register = max(*register, byte(rank))
}

// settle keeps the greatest rank of each prefix, and changes to registers if those need less room.
func (d *Distinct) settle() {
	slices.Sort(d.entries)
	kept := d.entries[:0]
	for i, e := range d.entries {
		if i+1 == len(d.entries) || d.entries[i+1]>>rankBits != e>>rankBits {
			kept = append(kept, e)
		}
	}
	if d.entries, d.settled = kept, len(kept); entryBytes*len(kept) > 1<<d.precision {
		d.useRegisters()
	}
}

func (d *Distinct) useRegisters() {
	if d.registers == nil {
		d.registers = make([]byte, 1<<d.precision)
	}
	for _, e := range d.entries {
		d.add(e)
	}
	d.entries, d.settled = nil, 0
}

// Count estimates the number of distinct values. For registers it uses Ertl's improved estimator (2017), which
// needs no tables of corrections.
func (d *Distinct) Count() int64 {
	if d.registers == nil {
		const prefixes = 1 << sparseBits
		return int64(math.Round(prefixes * portable.Log(prefixes/float64(prefixes-len(d.entries)))))
	}
	var counts [1 << rankBits]float64 // of the registers with each rank
	for _, rank := range d.registers {
		counts[rank]++
	}
	m, sum := float64(len(d.registers)), 0.0
	for _, n := range slices.Backward(counts[1:]) {
		sum = (sum + n) / 2
	}
	// The empty registers weigh x + x² + 2x⁴ + 4x⁸ + …, where x is their share.
	x := counts[0] / m
	weight := x
	for factor := 1.0; x > 0 && x < 1; factor *= 2 {
		x = float64(x * x)
		weight += float64(x * factor)
	}
	return int64(min(math.Round(m*m/(2*math.Ln2)/(sum+float64(m*weight))), maxCount))
}

// StandardError returns the expected relative error of Count.
func (d *Distinct) StandardError() float64 { return 1.04 / math.Sqrt(float64(int64(1)<<d.precision)) }

func (d *Distinct) code(c *coder) {
	c.expect(HyperLogLog)
	c.int(&d.precision)
	list(c, &d.entries, c.uint32)
	registers := string(d.registers)
	if c.text(&registers); c.reading && registers != "" {
		d.registers = []byte(registers)
	}
}

// DecodeDistinct reads a hyperloglog.
func DecodeDistinct(b []byte) (d Distinct, err error) {
	c := coder{b: b, reading: true}
	if d.code(&c); !c.complete() || d.precision < minPrecision || d.precision > maxPrecision || entryBytes*len(d.entries) > 1<<d.precision {
		return d, invalid()
	}
	if d.registers != nil && (len(d.entries) > 0 || len(d.registers) != 1<<d.precision || int64(slices.Max(d.registers)) > 65-d.precision) {
		return d, invalid()
	}
	if slices.ContainsFunc(d.entries, func(e uint32) bool { return e%(1<<rankBits) > 65-sparseBits }) {
		return d, invalid()
	}
	return d, nil
}

// AppendState appends the summary, or nothing if there were no rows.
func (d *Distinct) AppendState(dst []byte) []byte {
	d.settle()
	return appendIf(d.precision != 0, dst, d.code)
}

// MergeState adds a state or a summary.
func (d *Distinct) MergeState(b []byte) error {
	if len(b) == 0 {
		return nil
	}
	o, err := DecodeDistinct(b)
	if err != nil {
		return err
	}
	if err := d.setPrecision(o.precision); err != nil {
		return err
	}
	if o.registers != nil {
		d.useRegisters()
	}
	for i, rank := range o.registers {
		d.registers[i] = max(d.registers[i], rank)
	}
	for _, e := range o.entries {
		d.add(e)
	}
	return nil
}

// AppendResult implements State.
func (d *Distinct) AppendResult(dst []byte) ([]byte, error) { return d.AppendState(dst), nil }

// Bytes implements State.
func (d *Distinct) Bytes() int64 { return int64(entryBytes*cap(d.entries) + cap(d.registers)) }
