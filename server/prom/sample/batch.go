package sample

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/dejaq/fasti/server/protocol/point"
)

const (
	// NameLabel is the label that has the name of the metric.
	NameLabel = "__name__"
	// StaleBits is the NaN with which Prometheus says that a series has ended.
	StaleBits = 0x7ff0000000000002
	// MaxLabels bounds the labels of a series, including its name.
	MaxLabels = 128
	// MaxKeyBytes bounds the Key of a series, and the texts of a Metadata together.
	MaxKeyBytes = 16 << 10
	// MaxTime is the greatest distance of a sample from the Unix epoch, in milliseconds.
	MaxTime = math.MaxInt64 / 1_000_000

	// maxFamilyBytes bounds the name of a family with metadata, which is stored as a primary key.
	maxFamilyBytes = 1 << 10
	maxReasons     = 5
	// These estimate the memory of an element until it is stored, without its texts.
	seriesBytes, sampleBytes, metadataBytes = 256, 96, 256
)

// ErrMalformed says that a body cannot be decoded at all.
var ErrMalformed = errors.New("malformed message")

// Key is the labels of a series, sorted by name and without those that are empty. Each name and
// each value is valid UTF-8 and ends with a zero byte. Stored hashes depend on this form.
type Key []byte

// All returns the names and values of the labels.
func (k Key) All() iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		for rest := []byte(k); len(rest) > 0; {
			var name, value []byte
			name, rest, _ = bytes.Cut(rest, []byte{0})
			value, rest, _ = bytes.Cut(rest, []byte{0})
			if !yield(name, value) {
				return
			}
		}
	}
}

// String returns the labels as PromQL writes them.
func (k Key) String() string {
	var labels []string
	for name, value := range k.All() {
		labels = append(labels, fmt.Sprintf("%s=%q", name, value))
	}
	return "{" + strings.Join(labels, ", ") + "}"
}

// Sample is one value of a series.
type Sample struct {
	// Series is an argument for Batch.Key.
	Series int
	// Time is in milliseconds since the Unix epoch.
	Time int64
	// Value is the count of observations if the sample is a native histogram.
	Value float64
	// histogram is a position in Batch.histograms, counted from 1. It is 0 for a number.
	histogram int32
}

// staleHistogram is Sample.histogram for a staleness marker that was sent as a histogram.
const staleHistogram = -1

// IsHistogram reports whether the sample is a native histogram.
func (s Sample) IsHistogram() bool { return s.histogram > 0 }

// WasSentAsHistogram also holds for the staleness marker of a histogram, which is stored like that of a number.
func (s Sample) WasSentAsHistogram() bool { return s.histogram != 0 }

// Metadata describes a family of metrics.
type Metadata struct{ Type, Help, Unit string }

// Batch is a decoded request. It keeps no reference to the body. The zero value is empty.
type Batch struct {
	Samples []Sample
	// Metadata is indexed by the name of the family.
	Metadata map[string]Metadata
	// Rejected counts the samples that are not stored, and Reasons has the first causes.
	Rejected int
	Reasons  []string
	// Discarded counts what is left out without a rejection.
	Discarded point.Discarded
	// Senders is indexed by series. It is zero or missing for a series that is not an OTLP point.
	Senders []Sender
	// Promoted lists the attributes of an OTLP resource that become labels of all its series.
	Promoted []string
	// OmitsResourceLabel is set while the cluster is below cluster.LevelResourceLabels.
	OmitsResourceLabel bool
	// Reserve, unless nil, is called as the batch grows. Its error ends the decoding.
	Reserve func(bytes int) error

	keys    []byte
	keyEnds []int
	// histograms are in their stored form, and scratch is the one that is being decoded.
	histograms [][]byte
	scratch    Histogram
	// labels and first describe the series that is being decoded. first indexes Samples.
	labels []label
	first  int
	// unreserved is the growth since the last call of Reserve.
	unreserved int
}

type label struct{ name, value []byte }

// Reset empties the batch and keeps its memory.
func (b *Batch) Reset() {
	*b = Batch{Samples: b.Samples[:0], keys: b.keys[:0], keyEnds: b.keyEnds[:0]}
}

// Series returns the number of series. Each has a sample, and several may have the same key.
func (b *Batch) Series() int { return len(b.keyEnds) }

// Key returns the key of a series.
func (b *Batch) Key(series int) Key {
	if series == 0 {
		return b.keys[:b.keyEnds[0]]
	}
	return b.keys[b.keyEnds[series-1]:b.keyEnds[series]]
}

// Histogram returns the stored form of a sample's native histogram, or nil; see DecodeHistogram.
func (b *Batch) Histogram(s Sample) []byte {
	if !s.IsHistogram() {
		return nil
	}
	return b.histograms[s.histogram-1]
}

// Reject counts samples that are not stored.
func (b *Batch) Reject(samples int, format string, args ...any) {
	if b.Rejected += samples; samples > 0 && len(b.Reasons) < maxReasons {
		b.Reasons = append(b.Reasons, fmt.Sprintf(format, args...))
	}
}

func (b *Batch) grow(size int) error {
	if b.unreserved += size; b.unreserved < 64<<10 || b.Reserve == nil {
		return nil
	}
	size, b.unreserved = b.unreserved, 0
	return b.Reserve(size)
}

func (b *Batch) beginSeries() { b.labels, b.first = b.labels[:0], len(b.Samples) }

func (b *Batch) addLabel(name, value []byte) {
	// One label beyond the limit is enough for endSeries to notice.
	if len(value) > 0 && len(b.labels) <= MaxLabels {
		b.labels = append(b.labels, label{name, value})
	}
}

func (b *Batch) addSample(millis int64, value float64) error {
	if millis < -MaxTime || millis > MaxTime {
		b.Reject(1, "timestamp %d is not between the years 1678 and 2262", millis)
		return nil
	}
	b.Samples = append(b.Samples, Sample{Series: len(b.keyEnds), Time: millis, Value: value})
	return b.grow(sampleBytes)
}

// metric returns the name of the current series.
func (b *Batch) metric() []byte {
	for i := range b.labels {
		if string(b.labels[i].name) == NameLabel {
			return b.labels[i].value
		}
	}
	return nil
}

// endSeries adds the current series, or rejects its samples.
func (b *Batch) endSeries() error {
	if len(b.Samples) == b.first {
		return nil
	}
	start := len(b.keys)
	if err := b.appendKey(); err != nil {
		b.Reject(len(b.Samples)-b.first, "metric %.100q: %v", b.metric(), err)
		b.keys, b.Samples = b.keys[:start], b.Samples[:b.first]
		return nil
	}
	return b.endKey(len(b.keys) - start)
}

// endKey adds a series whose key has been appended to keys.
func (b *Batch) endKey(size int) error {
	b.keyEnds = append(b.keyEnds, len(b.keys))
	// A new series is copied into the cache, into jsonb and into its row.
	return b.grow(seriesBytes + 4*size)
}

func (b *Batch) appendKey() error {
	if len(b.labels) > MaxLabels {
		return fmt.Errorf("the series exceeds the limit of %d labels", MaxLabels)
	}
	size := 0
	for i := range b.labels {
		size += len(b.labels[i].name) + len(b.labels[i].value) + 2
	}
	if size > MaxKeyBytes {
		return fmt.Errorf("the labels exceed the limit of %d bytes", MaxKeyBytes)
	}
	if b.metric() == nil {
		return errors.New("the series has no label " + NameLabel)
	}
	if !namesIncrease(b.labels) {
		slices.SortFunc(b.labels, func(x, y label) int { return bytes.Compare(x.name, y.name) })
		if !namesIncrease(b.labels) {
			return errors.New("the name of a label is empty or repeated")
		}
	}
	keys := b.keys
	for i := range b.labels {
		keys = append(append(keys, b.labels[i].name...), 0)
		keys = append(append(keys, b.labels[i].value...), 0)
	}
	b.keys = keys
	if !isValidKey(keys[len(keys)-size:], len(b.labels)) {
		return errors.New("a label is not valid UTF-8, or has a zero byte")
	}
	return nil
}

func isValidKey(key []byte, labels int) bool {
	return utf8.Valid(key) && bytes.Count(key, []byte{0}) == 2*labels
}

func namesIncrease(labels []label) bool {
	var previous []byte
	for i := range labels {
		if bytes.Compare(previous, labels[i].name) >= 0 {
			return false
		}
		previous = labels[i].name
	}
	return true
}

// addMetadata keeps the first usable description of each family.
func (b *Batch) addMetadata(family []byte, typ string, help, unit []byte) error {
	size := len(family) + len(help) + len(unit)
	if typ == "unknown" && size == len(family) {
		return nil
	}
	if _, isKnown := b.Metadata[string(family)]; isKnown {
		return nil
	}
	if b.Metadata == nil {
		b.Metadata = map[string]Metadata{}
	}
	text := func(s []byte) string {
		return strings.ReplaceAll(strings.ToValidUTF8(string(s), "\uFFFD"), "\x00", "\uFFFD")
	}
	name := text(family)
	if name == "" || len(name) > maxFamilyBytes || size > MaxKeyBytes {
		b.Discarded[point.Metadata]++
		return nil
	}
	b.Metadata[name] = Metadata{typ, text(help), text(unit)}
	return b.grow(metadataBytes + 3*size)
}
