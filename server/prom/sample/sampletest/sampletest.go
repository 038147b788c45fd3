// Package sampletest builds remote write requests for tests. Concatenated fields form a message.
package sampletest

import (
	"math"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// Field returns a field that has a string or a nested message.
func Field(number protowire.Number, content ...string) string {
	return string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), strings.Join(content, "")))
}

// Number returns a field that has an integer.
func Number(number protowire.Number, n int64) string {
	return string(protowire.AppendVarint(protowire.AppendTag(nil, number, protowire.VarintType), uint64(n)))
}

// Sample returns a field of a series, in either version of the protocol.
func Sample(millis int64, value float64) string {
	bits := protowire.AppendFixed64(protowire.AppendTag(nil, 1, protowire.Fixed64Type), math.Float64bits(value))
	return Field(2, string(bits), Number(2, millis))
}

// Series returns a request of version 1.0 with one sample. labels alternates names and values.
func Series(millis int64, value float64, labels ...string) string {
	return Field(1, labelFields(labels), Sample(millis, value))
}

// HistogramSeries is Series with a message Histogram instead of the sample.
func HistogramSeries(histogram string, labels ...string) string {
	return Field(1, labelFields(labels), Field(4, histogram))
}

func labelFields(labels []string) string {
	var fields strings.Builder
	for i := 0; i < len(labels); i += 2 {
		fields.WriteString(Field(1, Field(1, labels[i]), Field(2, labels[i+1])))
	}
	return fields.String()
}
