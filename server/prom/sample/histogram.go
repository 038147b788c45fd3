package sample

import (
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

const (
	// MaxBuckets bounds the buckets on each side of a native histogram, its spans and its custom bounds.
	MaxBuckets = 1 << 16

	// An exponential schema n has 2^n buckets for each power of two. Senders may use schemas up to
	// maxSentSchema, whose buckets are merged into those of maxSchema.
	minSchema, maxSchema, maxSentSchema = -4, 8, 52
	// customSchema means that the histogram lists the bounds of its buckets.
	customSchema = -53
	// gaugeHint is the reset hint of a histogram that can go down without a reset.
	gaugeHint = 3
	// maxExactCount is the greatest integer up to which a float64 has all of them.
	maxExactCount = 1 << 53
)

// The field numbers of the message Histogram, which both versions of remote write share. The three fields
// of a side are consecutive: its spans, its integer counts as differences, and its float counts.
const (
	fieldCount, fieldFloatCount, fieldSum, fieldSchema            = 1, 2, 3, 4
	fieldZeroThreshold, fieldZeroCount, fieldFloatZeroCount       = 5, 6, 7
	fieldNegative, fieldPositive                                  = 8, 11
	fieldResetHint, fieldTime, fieldCustomBounds, fieldSpanOffset = 14, 15, 16, 1
	fieldSpanLength                                               = 2
)

// Histogram is a sample of a native histogram, in Prometheus's model.
type Histogram struct {
	Count, Sum               float64
	Schema                   int32
	ZeroThreshold, ZeroCount float64
	Negative, Positive       Buckets
	CustomBounds             []float64
	// IsGauge is the only reset hint that is kept. Readers find resets by comparing the samples, because
	// a late sample can come between any two.
	IsGauge bool
}

// Buckets is one side of a Histogram.
type Buckets struct {
	Spans  []Span
	Counts []float64
}

// Span is a run of Length buckets. Offset is the gap after the previous run, or the first bucket's index.
type Span struct {
	Offset int32
	Length uint32
}

// DecodeHistogram reads what Batch.Histogram has returned. It refuses a histogram that is not safe to compute with.
func DecodeHistogram(encoded []byte) (*Histogram, error) {
	h := new(Histogram)
	return h, h.Decode(encoded)
}

// Decode is DecodeHistogram that reuses the memory of h.
func (h *Histogram) Decode(encoded []byte) error {
	if _, _, err := h.decode(encoded); err != nil {
		return err
	}
	return h.validate(maxSchema)
}

// decode replaces h with a message of remote write. It returns ErrMalformed. It stops collecting a list
// just beyond MaxBuckets, which validate then notices.
func (h *Histogram) decode(message []byte) (millis int64, hasIntegers bool, err error) {
	*h = Histogram{Negative: h.Negative.emptied(), Positive: h.Positive.emptied(), CustomBounds: h.CustomBounds[:0]}
	f := fields{rest: message}
	for hasIntegers = true; f.next(); {
		switch float := math.Float64frombits(f.number); f.tag {
		case fieldCount<<3 | varint:
			h.Count = float64(f.number)
		case fieldFloatCount<<3 | fixed64:
			h.Count, hasIntegers = float, false
		case fieldSum<<3 | fixed64:
			h.Sum = float
		case fieldSchema<<3 | varint:
			h.Schema = int32(protowire.DecodeZigZag(f.number & math.MaxUint32))
		case fieldZeroThreshold<<3 | fixed64:
			h.ZeroThreshold = float
		case fieldZeroCount<<3 | varint:
			h.ZeroCount = float64(f.number)
		case fieldFloatZeroCount<<3 | fixed64:
			h.ZeroCount = float
		case fieldResetHint<<3 | varint:
			h.IsGauge = f.number == gaugeHint
		case fieldTime<<3 | varint:
			millis = int64(f.number)
		case fieldPositive<<3 | delimited:
			f.err = h.Positive.decodeSpan(f.bytes)
		case fieldNegative<<3 | delimited:
			f.err = h.Negative.decodeSpan(f.bytes)
		case (fieldPositive+1)<<3 | delimited:
			f.err = h.Positive.decodeDeltas(f.bytes)
		default:
			h.Negative.decodeField(&f, fieldNegative)
			h.Positive.decodeField(&f, fieldPositive)
			f.eachNumber(fieldCustomBounds, fixed64, func(bits uint64) { h.CustomBounds = appendBounded(h.CustomBounds, math.Float64frombits(bits)) })
		}
	}
	return millis, hasIntegers, f.err
}

func appendBounded[T any](list []T, x T) []T {
	if len(list) > MaxBuckets {
		return list
	}
	return append(list, x)
}

func (s *Buckets) emptied() Buckets { return Buckets{s.Spans[:0], s.Counts[:0]} }

// decodeDeltas is a faster decodeField for packed integer counts, which are most of a stored histogram.
func (s *Buckets) decodeDeltas(packed []byte) error {
	counts, count := s.Counts, 0.0
	if len(counts) > 0 {
		count = counts[len(counts)-1]
	}
	for at := 0; at < len(packed); {
		delta, n := uint64(packed[at]), 1
		switch {
		case delta < 0x80:
		case at+1 < len(packed) && packed[at+1] < 0x80:
			delta, n = delta&0x7f|uint64(packed[at+1])<<7, 2
		default:
			if delta, n = protowire.ConsumeVarint(packed[at:]); n < 0 {
				return ErrMalformed
			}
		}
		count += float64(protowire.DecodeZigZag(delta))
		counts, at = appendBounded(counts, count), at+n
	}
	s.Counts = counts
	return nil
}

func (s *Buckets) decodeSpan(message []byte) error {
	var span Span
	f := fields{rest: message}
	for f.next() {
		switch f.tag {
		case fieldSpanOffset<<3 | varint:
			span.Offset = int32(protowire.DecodeZigZag(f.number & math.MaxUint32))
		case fieldSpanLength<<3 | varint:
			span.Length = uint32(f.number)
		}
	}
	s.Spans = appendBounded(s.Spans, span)
	return f.err
}

// decodeField takes the current field if it has counts of the side whose first field has the given number.
func (s *Buckets) decodeField(f *fields, first uint64) {
	f.eachNumber(first+1, varint, func(delta uint64) {
		count := float64(protowire.DecodeZigZag(delta))
		if len(s.Counts) > 0 {
			count += s.Counts[len(s.Counts)-1]
		}
		s.Counts = appendBounded(s.Counts, count)
	})
	f.eachNumber(first+2, fixed64, func(bits uint64) { s.Counts = appendBounded(s.Counts, math.Float64frombits(bits)) })
}

// validate applies Prometheus's rules. Its engine relies on them, and would panic otherwise.
func (h *Histogram) validate(finestSchema int32) error {
	switch isCustom := h.Schema == customSchema; {
	case !isCustom && (h.Schema < minSchema || h.Schema > finestSchema):
		return fmt.Errorf("its schema %d is not supported", h.Schema)
	case h.Count < 0 || h.ZeroCount < 0 || !(h.ZeroThreshold >= 0):
		return errors.New("its count, zero count or zero threshold is negative")
	case !isCustom && len(h.CustomBounds) > 0:
		return errors.New("it has both an exponential schema and custom bounds")
	case !isCustom:
		return errors.Join(h.Negative.validate(math.MinInt32+1, math.MaxInt32), h.Positive.validate(math.MinInt32+1, math.MaxInt32))
	case h.ZeroCount != 0 || h.ZeroThreshold != 0 || len(h.Negative.Spans)+len(h.Negative.Counts) > 0:
		return errors.New("it has custom bounds together with a zero bucket or negative buckets")
	case len(h.CustomBounds) > MaxBuckets:
		return fmt.Errorf("it exceeds the limit of %d bounds", MaxBuckets)
	}
	for i, bound := range h.CustomBounds {
		if !(bound < math.Inf(1)) || i > 0 && bound <= h.CustomBounds[i-1] {
			return errors.New("its custom bounds do not increase, or include +Inf or NaN")
		}
	}
	return h.Positive.validate(0, int64(len(h.CustomBounds)))
}

// validate checks that the spans fit the counts, and have indexes between lowest and highest.
func (s *Buckets) validate(lowest, highest int64) error {
	if len(s.Spans) > MaxBuckets || len(s.Counts) > MaxBuckets {
		return fmt.Errorf("it exceeds the limit of %d buckets", MaxBuckets)
	}
	var end, buckets int64
	for i, span := range s.Spans {
		end, buckets = end+int64(span.Offset)+int64(span.Length), buckets+int64(span.Length)
		if i > 0 && span.Offset < 0 || int64(span.Offset) < lowest || end-1 > highest {
			return errors.New("a span of its buckets is out of range")
		}
	}
	if buckets != int64(len(s.Counts)) {
		return fmt.Errorf("its spans need %d buckets, but it has %d", buckets, len(s.Counts))
	}
	if slices.ContainsFunc(s.Counts, func(count float64) bool { return count < 0 }) {
		return errors.New("a bucket has a negative count")
	}
	return nil
}

// checkTotal compares the count of a histogram of integers with its buckets. Observations of NaN are in no bucket.
func (h *Histogram) checkTotal() error {
	total := h.ZeroCount
	for _, side := range [...]*Buckets{&h.Negative, &h.Positive} {
		for _, count := range side.Counts {
			total += count
		}
	}
	if total == h.Count || total < h.Count && math.IsNaN(h.Sum) || h.Count > maxExactCount {
		return nil
	}
	return fmt.Errorf("its buckets have %.0f observations, but its count is %.0f", total, h.Count)
}

// all yields the index and the count of each bucket of a valid side.
func (s *Buckets) all(yield func(int64, float64) bool) {
	index, counts := int64(0), s.Counts
	for _, span := range s.Spans {
		index += int64(span.Offset)
		for range span.Length {
			if !yield(index, counts[0]) {
				return
			}
			index, counts = index+1, counts[1:]
		}
	}
}

// mergeBuckets returns the non-empty buckets of a schema that is coarser by some steps, or the same. Each
// step joins two neighbours.
func mergeBuckets(buckets iter.Seq2[int64, float64], steps int32) (merged Buckets) {
	var end int64 // the index after the last bucket
	for index, count := range buckets {
		switch index = (index-1)>>steps + 1; {
		case count == 0:
			continue
		case len(merged.Counts) > 0 && index < end:
			merged.Counts[len(merged.Counts)-1] += count
			continue
		case len(merged.Counts) > MaxBuckets:
			return merged
		case len(merged.Counts) > 0 && index == end:
			merged.Spans[len(merged.Spans)-1].Length++
		case index-end > math.MaxInt32:
			merged.Counts = append(merged.Counts, count) // without a span, so that validate refuses it
			return merged
		default:
			merged.Spans = append(merged.Spans, Span{int32(index - end), 1})
		}
		merged.Counts, end = append(merged.Counts, count), index+1
	}
	return merged
}

// encode returns h as a message of remote write without a time. That is the stored form, so equal
// histograms must give equal bytes. Whole counts are written as differences, which mostly take one byte.
func (h *Histogram) encode() (dst []byte) {
	isFraction := func(count float64) bool { return count != math.Trunc(count) || count > maxExactCount }
	isFloat := isFraction(h.Count) || isFraction(h.ZeroCount) ||
		slices.ContainsFunc(h.Negative.Counts, isFraction) || slices.ContainsFunc(h.Positive.Counts, isFraction)
	if isFloat {
		dst = appendFloat(appendFloat(dst, fieldFloatCount, h.Count), fieldFloatZeroCount, h.ZeroCount)
	} else {
		dst = appendVarint(appendVarint(dst, fieldCount, uint64(h.Count)), fieldZeroCount, uint64(h.ZeroCount))
	}
	dst = appendFloat(appendFloat(dst, fieldSum, h.Sum), fieldZeroThreshold, h.ZeroThreshold)
	dst = appendVarint(dst, fieldSchema, protowire.EncodeZigZag(int64(h.Schema)))
	if h.IsGauge {
		dst = appendVarint(dst, fieldResetHint, gaugeHint)
	}
	dst = h.Positive.appendTo(h.Negative.appendTo(dst, fieldNegative, isFloat), fieldPositive, isFloat)
	return appendFloats(dst, fieldCustomBounds, h.CustomBounds)
}

func (s *Buckets) appendTo(dst []byte, first protowire.Number, isFloat bool) []byte {
	var buffer [16]byte
	for _, span := range s.Spans {
		message := appendVarint(buffer[:0], fieldSpanOffset, protowire.EncodeZigZag(int64(span.Offset)))
		dst = protowire.AppendBytes(protowire.AppendTag(dst, first, protowire.BytesType), appendVarint(message, fieldSpanLength, uint64(span.Length)))
	}
	if isFloat || len(s.Counts) == 0 {
		return appendFloats(dst, first+2, s.Counts)
	}
	deltas, previous := make([]byte, 0, 2*len(s.Counts)), 0.0
	for _, count := range s.Counts {
		deltas, previous = protowire.AppendVarint(deltas, protowire.EncodeZigZag(int64(count-previous))), count
	}
	return protowire.AppendBytes(protowire.AppendTag(dst, first+1, protowire.BytesType), deltas)
}

func appendVarint(dst []byte, field protowire.Number, n uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(dst, field, protowire.VarintType), n)
}

func appendFloat(dst []byte, field protowire.Number, f float64) []byte {
	return protowire.AppendFixed64(protowire.AppendTag(dst, field, protowire.Fixed64Type), math.Float64bits(f))
}

func appendFloats(dst []byte, field protowire.Number, list []float64) []byte {
	if len(list) > 0 {
		dst = protowire.AppendVarint(protowire.AppendTag(dst, field, protowire.BytesType), uint64(8*len(list)))
	}
	for _, f := range list {
		dst = protowire.AppendFixed64(dst, math.Float64bits(f))
	}
	return dst
}

// decodeHistogram adds a histogram of remote write to the current series.
func (b *Batch) decodeHistogram(message []byte) error {
	millis, hasIntegers, err := b.scratch.decode(message)
	if err != nil {
		return err
	}
	return b.addHistogram(millis, &b.scratch, hasIntegers)
}

// addHistogram adds a sample to the current series, or rejects it. It may change h.
func (b *Batch) addHistogram(millis int64, h *Histogram, hasIntegers bool) error {
	if math.Float64bits(h.Sum) == StaleBits {
		position := len(b.Samples)
		err := b.addSample(millis, h.Sum)
		if position < len(b.Samples) {
			b.Samples[position].histogram = staleHistogram
		}
		return err
	}
	err := h.validate(maxSentSchema)
	if err == nil && hasIntegers {
		err = h.checkTotal()
	}
	if steps := h.Schema - maxSchema; err == nil && steps > 0 {
		h.Schema, h.Negative, h.Positive = maxSchema, mergeBuckets(h.Negative.all, steps), mergeBuckets(h.Positive.all, steps)
	}
	if err != nil {
		b.Reject(1, "metric %.100q: a native histogram is invalid: %v", b.metric(), err)
		return nil
	}
	before := len(b.Samples)
	if err := b.addSample(millis, h.Count); err != nil || len(b.Samples) == before {
		return err
	}
	encoded := h.encode()
	b.histograms = append(b.histograms, encoded)
	b.Samples[before].histogram = int32(len(b.histograms))
	return b.grow(3 * cap(encoded)) // it is copied into a vector and into its row
}
