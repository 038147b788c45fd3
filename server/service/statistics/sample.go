package statistics

import (
	"math"
	"math/rand/v2"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/estimate"
)

const (
	// maxSampleRows and maxSampleValues bound a sample. A value takes 8 bytes.
	maxSampleRows   = 60000
	maxSampleValues = 2 << 20

	nullHash = 0
)

// decoder gives the values of some rows of one column, as read.Morsel does.
type decoder interface {
	Rows() int
	DecodeSel(col int, rows []uint16, out *vector.Vector) error
}

// sample is a uniform random subset of the rows that it has been offered. It begins by keeping every
// row. Whenever it is full, it drops a random half and halves the probability for further rows.
type sample struct {
	table    *schema.Table
	ordinals []int // the sampled columns
	columns  []sampledColumn
	capacity int
	offered  int64
	kept     int
	share    float64 // the probability of keeping a row
	random   *rand.Rand
	// detailedShare is the probability of keeping the values of a row, and detailedRows their capacity.
	detailedShare float64
	detailedRows  int

	sel    []uint16
	draws  []float64 // the random numbers of the rows in sel
	values vector.Vector
}

type sampledColumn struct {
	hashes   []uint64
	details  []detail
	min, max float64
}

func newSample(t *schema.Table) *sample {
	// The seed is fixed, so that the same rows lead to the same plans.
	s := &sample{table: t, share: 1, detailedShare: 1, random: rand.New(rand.NewPCG(1, 1))}
	for i, c := range t.Columns {
		// Documents and arrays are expensive to read, and are seldom compared as a whole.
		if id := c.Type.ID; id != types.JSON && id != types.JSONB && id != types.TSVector && !id.IsSummary() && !id.IsArray() {
			s.ordinals = append(s.ordinals, i)
			s.columns = append(s.columns, sampledColumn{min: math.Inf(1), max: math.Inf(-1)})
		}
	}
	s.capacity = min(maxSampleRows, maxSampleValues/max(1, len(s.columns)))
	s.detailedRows = min(maxDetailedRows, maxDetailedValues/max(1, len(s.columns)))
	return s
}

// offer adds some of the rows, whose columns are s.ordinals.
func (s *sample) offer(rows decoder) error {
	s.offered += int64(rows.Rows())
	s.sel, s.draws = s.sel[:0], s.draws[:0]
	for r := range rows.Rows() {
		if draw := s.random.Float64(); draw < s.share {
			s.sel, s.draws = append(s.sel, uint16(r)), append(s.draws, draw)
		}
	}
	if len(s.sel) == 0 {
		return nil
	}
	for i := range s.columns {
		if err := rows.DecodeSel(i, s.sel, &s.values); err != nil {
			return err
		}
		c := &s.columns[i]
		for r, draw := range s.draws {
			hash := c.add(s.table.Columns[s.ordinals[i]].Type.ID, &s.values, r)
			if draw < s.detailedShare && hash != nullHash && (s.values.Kind != vector.Bytes || len(s.values.Bytes(r)) <= maxValueBytes) {
				c.details = append(c.details, detail{vector.At(&s.values, r), hash, draw})
			}
		}
	}
	for s.kept += len(s.sel); s.kept > s.capacity; {
		s.halve()
	}
	for s.detailedShare > s.share || float64(s.offered)*s.detailedShare > float64(s.detailedRows) {
		s.detailedShare /= 2
		for i := range s.columns {
			c := &s.columns[i]
			c.details = slices.DeleteFunc(c.details, func(d detail) bool { return d.draw >= s.detailedShare })
		}
	}
	return nil
}

// add adds the value of a row, and returns its hash.
func (c *sampledColumn) add(t types.ID, v *vector.Vector, row int) (hash uint64) {
	switch {
	case v.IsNull(row):
		c.hashes = append(c.hashes, nullHash)
		return nullHash
	case v.Kind == vector.Bytes:
		hash = xxhash.Sum64(v.Bytes(row))
	default:
		const odd = 0x9e3779b97f4a7c15
		d := vector.At(v, row) // it uses one of these fields
		hash = (uint64(d.I)^math.Float64bits(d.F)^d.W[0])*odd + d.W[1] + 1
		if at, ok := estimate.Position(t, d); ok {
			c.min, c.max = min(c.min, at), max(c.max, at)
		}
	}
	hash = min(max(hash, nullHash+1), math.MaxUint64-1) // describeValues searches for hash+1
	c.hashes = append(c.hashes, hash)
	return hash
}

func (s *sample) halve() {
	kept := 0
	for row := range s.kept {
		if s.random.IntN(2) == 0 {
			for _, c := range s.columns {
				c.hashes[kept] = c.hashes[row]
			}
			kept++
		}
	}
	for i := range s.columns {
		s.columns[i].hashes = s.columns[i].hashes[:kept]
	}
	s.kept, s.share = kept, s.share/2
}

// summarize ends the sample, and returns the statistics of a table that has so many rows.
func (s *sample) summarize(rows float64) *estimate.Statistics {
	stats := &estimate.Statistics{Rows: rows, Columns: make(map[schema.ColumnID]estimate.Values, len(s.columns))}
	if s.kept == 0 {
		return stats
	}
	for i, c := range s.columns {
		hashes := slices.DeleteFunc(c.hashes, func(h uint64) bool { return h == nullHash })
		v := estimate.Values{NullShare: 1 - float64(len(hashes))/float64(s.kept)}
		v.Distinct = estimateDistinct(hashes, rows*(1-v.NullShare))
		if c.min < c.max {
			v.Min, v.Max = c.min, c.max
		}
		column := &s.table.Columns[s.ordinals[i]]
		v.TypeOID = column.Type.OID()
		if !keys.IsNested(column.Type) {
			describeValues(&v, column.Type.ID, c.details, hashes)
		}
		stats.Columns[column.ID] = v
	}
	return stats
}

// estimateDistinct estimates how many different values there are among total, from a random sample
// that it sorts. It uses the Duj1 estimator of Haas and Stokes: the more values occur only once in the
// sample, the more the sample has missed.
func estimateDistinct(hashes []uint64, total float64) float64 {
	if len(hashes) == 0 {
		return 0
	}
	slices.Sort(hashes)
	var distinct, singles float64
	for i, h := range hashes {
		if i == 0 || hashes[i-1] != h {
			distinct++
			if i == len(hashes)-1 || hashes[i+1] != h {
				singles++
			}
		}
	}
	n := float64(len(hashes))
	return math.Round(n * distinct / (n - singles + singles*n/max(n, total)))
}
