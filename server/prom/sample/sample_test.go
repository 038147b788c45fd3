package sample

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/prom/sample/sampletest"
)

func lines(b *Batch) (list []string) {
	for _, s := range b.Samples {
		key := strings.ReplaceAll(strings.TrimPrefix(string(b.Key(s.Series)), NameLabel+"\x00"), "\x00", " ")
		list = append(list, fmt.Sprintf("%s@%d %v", key, s.Time, s.Value))
	}
	return list
}

// TestRejections puts each kind of bad series between two good ones, which must be kept.
func TestRejections(t *testing.T) {
	series := sampletest.Series
	many := []string{NameLabel, "m"}
	for i := range MaxLabels {
		many = append(many, strconv.Itoa(i), "v")
	}
	for reason, bad := range map[string]string{
		"limit of 128 labels":  series(1, 1, many...),
		"limit of 16384 bytes": series(1, 1, NameLabel, strings.Repeat("m", MaxKeyBytes)),
		"no label __name__":    series(1, 1, "a", "b"),
		"repeated":             series(1, 1, NameLabel, "m", "a", "1", "a", "2"),
		"zero byte":            series(1, 1, NameLabel, "m\x00a\x001"),
		"UTF-8":                series(1, 1, NameLabel, "\xff"),
		"years":                series(MaxTime+1, 1, NameLabel, "m"),
		"its count is 1":       sampletest.HistogramSeries(sampletest.Number(1, 1), NameLabel, "m"),
	} {
		var b Batch
		require.NoError(t, b.DecodeWrite1([]byte(series(-1, 2, "z", "1", NameLabel, "m", "e", "")+bad+series(3, 4, NameLabel, "n"))))
		require.Equal(t, []string{"m z 1 @-1 2", "n @3 4"}, lines(&b))
		require.Equal(t, 1, b.Rejected)
		require.Contains(t, b.Reasons[0], reason)
	}
}

func request2(refs string) []byte {
	field, number := sampletest.Field, sampletest.Number
	return []byte(field(5, field(1, refs), sampletest.Sample(1, 2), field(5, number(1, 3), number(3, 3))) +
		field(4) + field(4, NameLabel) + field(4, "h_sum") + field(4, "Help."))
}

// TestWrite2 decodes symbols that follow their series, bad references, and the wrong version.
func TestWrite2(t *testing.T) {
	var b Batch
	good := request2("\x01\x02")
	require.NoError(t, b.DecodeWrite2(good))
	require.Equal(t, []string{"h_sum @1 2"}, lines(&b))
	require.Equal(t, map[string]Metadata{"h": {Type: "histogram", Help: "Help."}}, b.Metadata)
	require.ErrorIs(t, b.DecodeWrite2(request2("\x01")), ErrMalformed)
	require.ErrorIs(t, b.DecodeWrite2(request2("\x01\x04")), ErrMalformed)
	require.ErrorIs(t, b.DecodeWrite1(good), ErrMalformed)

	full := errors.New("full")
	b.Reserve = func(int) error { return full }
	require.ErrorIs(t, b.DecodeWrite2([]byte(strings.Repeat(string(good), 1000))), full)
}

const otlpRequest = `{"resourceMetrics":[{"resource":{"attributes":[
	{"key":"service.name","value":{"stringValue":"s"}},{"key":"host.ids","value":{"arrayValue":{"values":[{"intValue":1}]}}}]},
	"scopeMetrics":[{"metrics":[
	{"name":"g","gauge":{"dataPoints":[{"timeUnixNano":2000000,"flags":1,"attributes":[{"key":"job","value":{"boolValue":true}}]}]}},
	{"name":"h.t","unit":"s","histogram":{"aggregationTemporality":2,"dataPoints":[{"count":6,"sum":9,"explicitBounds":[0.5,1],"bucketCounts":[1,2,3]}]}},
	{"name":"q","summary":{"dataPoints":[{"count":1,"sum":2,"quantileValues":[{"quantile":0.9,"value":3}]}]}},
	{"name":"e","exponentialHistogram":{"dataPoints":[{"scale":-5},
		{"count":7,"zeroCount":1,"scale":9,"positive":{"offset":-1,"bucketCounts":[1,2,3]}}]}}]}]}]}`

// TestOTLP translates each type of metric. The JSON decoder calls the one for protobuf.
func TestOTLP(t *testing.T) {
	var b Batch
	require.NoError(t, b.DecodeOTLPJSON([]byte(otlpRequest)))
	// The digest is stored in series, so it must never change.
	var got []string
	for _, line := range lines(&b) {
		require.Contains(t, line, " otel_resource 3326974859bd9eb4")
		got = append(got, strings.Replace(line, " otel_resource 3326974859bd9eb4", "", 1))
	}
	require.Equal(t, []string{
		"g exported_job true job s @2 NaN", "h_t_seconds_sum job s @0 9", "h_t_seconds_count job s @0 6",
		"h_t_seconds_bucket job s le 0.5 @0 1", "h_t_seconds_bucket job s le 1 @0 3", "h_t_seconds_bucket job s le +Inf @0 6",
		"q_sum job s @0 2", "q_count job s @0 1", "q job s quantile 0.9 @0 3", "e job s @0 7", "target_info host_ids [1] job s @2 1",
	}, got)
	require.Equal(t, 1, b.Rejected)
	h, err := DecodeHistogram(b.histograms[0])
	require.NoError(t, err)
	require.Equal(t, &Histogram{Count: 7, ZeroCount: 1, ZeroThreshold: 1e-128, Schema: 8, Positive: Buckets{[]Span{{0, 2}}, []float64{1, 5}}}, h)
}

// FuzzDecode checks that whatever a decoder accepts has keys in the canonical form.
func FuzzDecode(f *testing.F) {
	field := sampletest.Field
	f.Add([]byte(sampletest.Series(1, 2, NameLabel, "m", "a", "b")))
	f.Add(request2("\x01\x02"))
	f.Add([]byte(otlpRequest))
	f.Add([]byte(field(1, field(2, field(2, field(1, "g"), field(5, field(1)))))))
	f.Fuzz(func(t *testing.T, body []byte) {
		for _, decode := range []func(*Batch, []byte) error{(*Batch).DecodeWrite1, (*Batch).DecodeWrite2, (*Batch).DecodeOTLP, (*Batch).DecodeOTLPJSON} {
			var b Batch
			if err := decode(&b, body); err != nil {
				require.ErrorIs(t, err, ErrMalformed)
				continue
			}
			for _, s := range b.Samples {
				require.True(t, utf8.Valid(b.Key(s.Series)))
				previous := ""
				for name, value := range b.Key(s.Series).All() {
					require.Less(t, previous, string(name))
					require.NotEmpty(t, value)
					previous = string(name)
				}
			}
		}
	})
}

// compareDecoders checks that the shortcut for usual series changes nothing in what a message gives.
func compareDecoders(t *testing.T, message []byte) {
	var quick, general Batch
	require.Equal(t, general.decodeAnySeries1(message), quick.decodeSeries1(message), "%q", message)
	require.Equal(t, []any{lines(&general), general.Reasons, general.unreserved}, []any{lines(&quick), quick.Reasons, quick.unreserved}, "%q", message)
}

var usualSeries = sampletest.Series(1000, 2, "A", "x", NameLabel, "m", "aa", "é", "ab", "1")[2:]

// TestUsualSeries cuts a usual series at each byte, and gives each byte some other values.
func TestUsualSeries(t *testing.T) {
	isDone, err := new(Batch).decodeUsualSeries1([]byte(usualSeries))
	require.NoError(t, err)
	require.True(t, isDone)
	for i := range len(usualSeries) {
		compareDecoders(t, []byte(usualSeries[:i]))
		for _, b := range []byte{0, 1, 2, 10, 18, 'a', 0x80, 0xff, usualSeries[i] + 1, usualSeries[i] - 1} {
			message := []byte(usualSeries)
			message[i] = b
			compareDecoders(t, message)
		}
	}
}

func FuzzUsualSeries(f *testing.F) {
	f.Add([]byte(usualSeries))
	f.Fuzz(compareDecoders)
}
