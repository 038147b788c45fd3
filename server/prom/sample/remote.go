package sample

import (
	"bytes"
	"fmt"
	"math"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/dejaq/fasti/server/protocol/point"
)

// The tags of remote write. The creation times of series are skipped.
const (
	v1Series    = 1<<3 | delimited
	v1Metadata  = 3<<3 | delimited
	v1Label     = 1<<3 | delimited
	v1Exemplar  = 3<<3 | delimited
	v1Histogram = 4<<3 | delimited
	v1Name      = 1<<3 | delimited
	v1Value     = 2<<3 | delimited
	v1Family    = 2<<3 | delimited
	v1Help      = 4<<3 | delimited
	v1Unit      = 5<<3 | delimited

	v2Symbol     = 4<<3 | delimited
	v2Series     = 5<<3 | delimited
	v2PackedRefs = 1<<3 | delimited
	v2Ref        = 1<<3 | varint
	v2Histogram  = 3<<3 | delimited
	v2Exemplar   = 4<<3 | delimited
	v2Metadata   = 5<<3 | delimited
	v2Help       = 3<<3 | varint
	v2Unit       = 4<<3 | varint

	seriesSample = 2<<3 | delimited
	sampleValue  = 1<<3 | fixed64
	sampleTime   = 2<<3 | varint
	metadataType = 1<<3 | varint
)

func typeName(number uint64) string {
	names := [...]string{"unknown", "counter", "gauge", "histogram", "gaugehistogram", "summary", "info", "stateset"}
	if number >= uint64(len(names)) {
		number = 0
	}
	return names[number]
}

// DecodeWrite1 decodes an uncompressed request of remote write 1.0. Like the other decoders, it
// returns ErrMalformed or an error of Reserve.
func (b *Batch) DecodeWrite1(body []byte) error {
	f := fields{rest: body}
	for f.next() {
		switch f.tag {
		case v1Series:
			f.err = b.decodeSeries1(f.bytes)
		case v1Metadata:
			f.err = b.decodeMetadata1(f.bytes)
		case v2Series: // skipping it would acknowledge samples that are lost
			f.err = fmt.Errorf("%w: the body is remote write 2.0, but the Content-Type is that of 1.0", ErrMalformed)
		}
	}
	return f.err
}

func (b *Batch) decodeSeries1(message []byte) error {
	b.beginSeries()
	if isDone, err := b.decodeUsualSeries1(message); isDone {
		return err
	}
	return b.decodeAnySeries1(message)
}

// decodeUsualSeries1 is a shortcut for a series as Prometheus sends it: short labels in the order of their
// names, followed by one sample. It writes the key in one pass. For any other message it changes nothing.
func (b *Batch) decodeUsualSeries1(m []byte) (isDone bool, err error) {
	if len(m) > MaxKeyBytes {
		return false, nil
	}
	keys, labels, hasName := b.keys, 0, false
	var previous []byte
	for ; len(m) > 2 && m[0] == byte(v1Label); labels++ {
		// A label is its tag and size, and then the tag, the size and the bytes of its name and of its value.
		size := int(m[1])
		if size >= 0x80 || size < 6 || size > len(m)-2 || m[2] != byte(v1Name) {
			return false, nil
		}
		label, n := m[4:2+size], int(m[3])
		if n+3 > len(label) || label[n] != byte(v1Value) || int(label[n+1]) != len(label)-n-2 {
			return false, nil
		}
		name := label[:n]
		if n == 0 || labels > 0 && name[0] <= previous[0] && string(name) <= string(previous) {
			return false, nil
		}
		keys = append(append(append(append(keys, name...), 0), label[n+2:]...), 0)
		previous, hasName, m = name, hasName || string(name) == NameLabel, m[2+size:]
	}
	key := keys[len(b.keys):]
	if !hasName || labels > MaxLabels || len(m) < 2 || m[0] != byte(seriesSample) || m[1] >= 0x80 || int(m[1]) != len(m)-2 || !isValidKey(key, labels) {
		return false, nil
	}
	if err := b.decodeSample(m[2:]); err != nil || len(b.Samples) == b.first {
		return true, err
	}
	b.keys = keys
	return true, b.endKey(len(key))
}

func (b *Batch) decodeAnySeries1(message []byte) error {
	f := fields{rest: message}
	for f.next() {
		switch f.tag {
		case v1Label:
			f.err = b.decodeLabel1(f.bytes)
		case seriesSample:
			f.err = b.decodeSample(f.bytes)
		case v1Exemplar:
			b.Discarded[point.Exemplars]++
		case v1Histogram:
			f.err = b.decodeHistogram(f.bytes)
		}
	}
	if f.err != nil {
		return f.err
	}
	return b.endSeries()
}

func (b *Batch) decodeLabel1(message []byte) error {
	var name, value []byte
	f := fields{rest: message}
	for f.next() {
		switch f.tag {
		case v1Name:
			name = f.bytes
		case v1Value:
			value = f.bytes
		}
	}
	b.addLabel(name, value)
	return f.err
}

func (b *Batch) decodeSample(message []byte) error {
	var bits, millis uint64
	f := fields{rest: message}
	for f.next() {
		switch f.tag {
		case sampleValue:
			bits = f.number
		case sampleTime:
			millis = f.number
		}
	}
	if f.err != nil {
		return f.err
	}
	return b.addSample(int64(millis), math.Float64frombits(bits))
}

func (b *Batch) decodeMetadata1(message []byte) error {
	var typ uint64
	var family, help, unit []byte
	f := fields{rest: message}
	for f.next() {
		switch f.tag {
		case metadataType:
			typ = f.number
		case v1Family:
			family = f.bytes
		case v1Help:
			help = f.bytes
		case v1Unit:
			unit = f.bytes
		}
	}
	if f.err != nil {
		return f.err
	}
	return b.addMetadata(family, typeName(typ), help, unit)
}

// DecodeWrite2 decodes an uncompressed request of remote write 2.0.
func (b *Batch) DecodeWrite2(body []byte) error {
	// Protobuf allows the symbols to follow the series that refer to them.
	d, f := decoder2{Batch: b}, fields{rest: body}
	for f.next() {
		switch f.tag {
		case v2Symbol:
			d.symbols, f.err = append(d.symbols, f.bytes), b.grow(64)
		case v1Series:
			f.err = fmt.Errorf("%w: the body is remote write 1.0, but the Content-Type is that of 2.0", ErrMalformed)
		}
	}
	if f.err != nil {
		return f.err
	}
	return eachNested(body, v2Series>>3, d.decodeSeries)
}

type decoder2 struct {
	*Batch
	symbols [][]byte
	// name waits for its value if hasName is set. References alternate between the two.
	name    []byte
	hasName bool
}

func (d *decoder2) symbol(ref uint64) ([]byte, error) {
	if ref >= uint64(len(d.symbols)) {
		return nil, fmt.Errorf("%w: symbol %d does not exist", ErrMalformed, ref)
	}
	return d.symbols[ref], nil
}

func (d *decoder2) addRef(ref uint64) error {
	text, err := d.symbol(ref)
	if d.hasName {
		d.addLabel(d.name, text)
	}
	d.name, d.hasName = text, !d.hasName
	return err
}

func (d *decoder2) decodeSeries(message []byte) error {
	d.beginSeries()
	var metadata []byte
	f := fields{rest: message}
	for f.next() {
		switch f.tag {
		case v2PackedRefs:
			for refs := f.bytes; len(refs) > 0 && f.err == nil; {
				ref, n := protowire.ConsumeVarint(refs)
				if n < 0 {
					return ErrMalformed
				}
				refs, f.err = refs[n:], d.addRef(ref)
			}
		case v2Ref:
			f.err = d.addRef(f.number)
		case seriesSample:
			f.err = d.decodeSample(f.bytes)
		case v2Exemplar:
			d.Discarded[point.Exemplars]++
		case v2Histogram:
			f.err = d.decodeHistogram(f.bytes)
		case v2Metadata:
			metadata = f.bytes
		}
	}
	if f.err != nil {
		return f.err
	}
	if d.hasName {
		return fmt.Errorf("%w: a label has no value", ErrMalformed)
	}
	if err := d.decodeMetadata(metadata); err != nil {
		return err
	}
	return d.endSeries()
}

func (d *decoder2) decodeMetadata(message []byte) error {
	var help, unit []byte
	f, typ := fields{rest: message}, typeName(0)
	for f.next() {
		switch f.tag {
		case metadataType:
			typ = typeName(f.number)
		case v2Help:
			help, f.err = d.symbol(f.number)
		case v2Unit:
			unit, f.err = d.symbol(f.number)
		}
	}
	if f.err != nil {
		return f.err
	}
	// Version 2.0 describes each series, whereas readers ask for the family.
	family := d.metric()
	if typ == "histogram" || typ == "gaugehistogram" || typ == "summary" {
		for _, suffix := range []string{"_bucket", "_sum", "_count"} {
			if name, ok := bytes.CutSuffix(d.metric(), []byte(suffix)); ok {
				family = name
			}
		}
	}
	return d.addMetadata(family, typ, help, unit)
}
