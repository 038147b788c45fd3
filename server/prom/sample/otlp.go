package sample

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/otlptranslator"
	common "go.opentelemetry.io/proto/otlp/common/v1"
	otlp "go.opentelemetry.io/proto/otlp/metrics/v1"
	resource "go.opentelemetry.io/proto/otlp/resource/v1"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/dejaq/fasti/server/protocol/point"
)

const (
	// unmarshalFactor estimates the memory for one byte of a message that has only empty elements.
	unmarshalFactor = 64
	// maxNesting bounds the depth of messages, and so of the arrays and maps in an attribute.
	maxNesting = 32
	// infoPeriod is half of PromQL's default lookback, in milliseconds.
	infoPeriod = 150_000
	// The field numbers on the way from a request to its metrics.
	otlpResources, otlpResource, otlpScopes, otlpMetrics = 1, 1, 2, 2
)

// DecodeOTLP decodes an ExportMetricsServiceRequest in protobuf. It unmarshals one metric at a
// time, because the structs are much larger than the message.
func (b *Batch) DecodeOTLP(body []byte) error {
	largest := 0
	unmarshal := func(message []byte, into proto.Message) error {
		if err := b.grow(max(0, len(message)-largest) * unmarshalFactor); err != nil {
			return err
		}
		largest = max(largest, len(message))
		if err := (proto.UnmarshalOptions{DiscardUnknown: true, RecursionLimit: maxNesting}).Unmarshal(message, into); err != nil {
			return fmt.Errorf("%w: %w", ErrMalformed, err)
		}
		return nil
	}
	return eachNested(body, otlpResources, func(message []byte) error {
		var r resource.Resource
		if err := eachNested(message, otlpResource, func(m []byte) error { return unmarshal(m, &r) }); err != nil {
			return err
		}
		t := newTarget(b, &r)
		err := eachNested(message, otlpScopes, func(scope []byte) error {
			if err := t.beginScope(scope); err != nil {
				return err
			}
			return eachNested(scope, otlpMetrics, func(m []byte) error {
				var metric otlp.Metric
				if err := unmarshal(m, &metric); err != nil {
					return err
				}
				return t.addMetric(&metric)
			})
		})
		return cmp.Or(err, t.addInfo())
	})
}

// DecodeOTLPJSON is DecodeOTLP for the JSON encoding.
func (b *Batch) DecodeOTLPJSON(body []byte) error {
	if err := b.grow(len(body) * unmarshalFactor); err != nil {
		return err
	}
	var request otlp.MetricsData // it has the same fields as the request
	err := protojson.UnmarshalOptions{DiscardUnknown: true, RecursionLimit: maxNesting}.Unmarshal(body, &request)
	if err == nil {
		body, err = proto.Marshal(&request)
	}
	if err != nil {
		return fmt.Errorf("%w: %.200s", ErrMalformed, err.Error())
	}
	return b.DecodeOTLP(body)
}

// target translates the metrics of one OTLP resource.
type target struct {
	batch *Batch
	// identity has the labels job, instance and resourceLabel, and info has the resource's other attributes.
	identity map[string][]byte
	info     []*common.KeyValue
	// promoted has the labels that Batch.Promoted asks for.
	promoted map[string][]byte
	// These are for the Sender of the current metric. Only a cumulative metric keeps its start time.
	resourceHash, scopeHash uint64
	isCumulative            bool
	// periods has the times of the points in each infoPeriod that has any, by the number of the period.
	periods map[int64]timeRange
	// labels and point belong to the data point that is being added.
	labels map[string][]byte
	point  dataPoint
	// err is the first error of Batch.Reserve.
	err error
}

// timeRange includes both of its ends, which are Unix milliseconds.
type timeRange struct{ first, last int64 }

type dataPoint interface {
	GetAttributes() []*common.KeyValue
	GetTimeUnixNano() uint64
	GetStartTimeUnixNano() uint64
	GetFlags() uint32
}

func newTarget(b *Batch, r *resource.Resource) *target {
	t := &target{batch: b, identity: map[string][]byte{}, periods: map[int64]timeRange{}}
	var namespace string
	var promoted []*common.KeyValue
	for _, a := range r.GetAttributes() {
		if b.promotes(a) {
			promoted = append(promoted, a)
		}
		switch a.GetKey() {
		case "service.name":
			t.identity["job"] = []byte(attributeText(a.GetValue()))
		case "service.instance.id":
			t.identity["instance"] = []byte(attributeText(a.GetValue()))
		case "service.namespace":
			namespace = attributeText(a.GetValue())
		default:
			t.info = append(t.info, a)
		}
	}
	if job, ok := t.identity["job"]; ok && namespace != "" {
		t.identity["job"] = append([]byte(namespace+"/"), job...)
	}
	if _, ok := t.identity["instance"]; !ok {
		if instance := b.deriveInstance(r.GetAttributes()); instance != "" {
			t.identity["instance"] = []byte(instance)
		}
	}
	if rest := slices.DeleteFunc(slices.Clone(t.info), b.promotes); len(rest) > 0 && !b.OmitsResourceLabel {
		t.identity[resourceLabel] = digest(rest)
	}
	t.promoted, t.resourceHash = labelsOf(promoted), hashAttributes(r.GetAttributes())
	return t
}

// resourceLabel has a digest of those attributes of a resource that are no labels. In OpenTelemetry's
// data model, all attributes identify a series.
const resourceLabel = "otel_resource"

// digest does not depend on the order of the attributes. It is stored, so its definition must never change.
func digest(attributes []*common.KeyValue) []byte {
	texts := make([]string, len(attributes))
	for i, a := range attributes {
		texts[i] = fmt.Sprint(len(a.GetKey()), " ", a.GetKey(), attributeText(a.GetValue()))
	}
	slices.Sort(texts)
	sum := sha256.New()
	for _, text := range texts {
		fmt.Fprint(sum, len(text), " ", text)
	}
	return hex.AppendEncode(nil, sum.Sum(nil)[:8])
}

// deriveInstance names a sender by its pod, or by its machine and process, as dashboards expect. It returns ""
// if the resource names neither, or if that attribute becomes a label anyway.
func (b *Batch) deriveInstance(attributes []*common.KeyValue) string {
	find := func(key string) *common.KeyValue {
		if i := slices.IndexFunc(attributes, func(a *common.KeyValue) bool { return a.GetKey() == key }); i >= 0 {
			return attributes[i]
		}
		return nil
	}
	for _, keys := range [][]string{
		{"k8s.pod.name", "k8s.namespace.name", "k8s.container.name"},
		{"k8s.pod.uid"},
		{"faas.instance"},
		{"host.name", "container.name", "process.pid"},
		{"host.id", "process.pid"},
		{"container.id", "process.pid"},
		{"process.pid"},
	} {
		a := find(keys[0])
		if a == nil {
			continue
		} else if b.promotes(a) {
			return ""
		}
		parts := []string{attributeText(a.GetValue())}
		for _, key := range keys[1:] {
			if more := find(key); more != nil {
				parts = append(parts, attributeText(more.GetValue()))
			}
		}
		// Without a process or a container's name, only this tells the containers of one machine apart.
		if id := find("container.id"); id != nil && len(parts) == 1 && strings.HasPrefix(keys[0], "host.") {
			parts = append(parts, attributeText(id.GetValue()))
		}
		return strings.Join(parts, "/")
	}
	return ""
}

func (b *Batch) promotes(a *common.KeyValue) bool {
	return slices.Contains(b.Promoted, a.GetKey()) || slices.Contains(b.Promoted, PromoteAll)
}

// addInfo adds the series target_info, through which queries find the attributes of the resource.
// It gets a sample at the first and the last point of each infoPeriod, so a query that sees a point also
// sees target_info. Unlike samples at fixed steps, those cannot outnumber the points.
func (t *target) addInfo() error {
	if len(t.identity) == 0 || len(t.info) == 0 || t.err != nil {
		return t.err
	}
	t.promoted = nil // target_info stays the same series
	t.beginPoint(&otlp.NumberDataPoint{Attributes: t.info})
	t.beginSeries("target_info")
	for _, period := range slices.Sorted(maps.Keys(t.periods)) {
		times := t.periods[period]
		for _, millis := range slices.Compact([]int64{times.first, times.last}) {
			if err := t.batch.addSample(millis, 1); err != nil {
				return err
			}
		}
	}
	return t.batch.endSeries()
}

// noteTime makes target_info cover the current point.
func (t *target) noteTime() {
	millis := t.millis()
	if millis == 0 || millis > MaxTime {
		return
	}
	times := t.periods[millis/infoPeriod]
	t.periods[millis/infoPeriod] = timeRange{min(cmp.Or(times.first, millis), millis), max(times.last, millis)}
}

func (t *target) addMetric(m *otlp.Metric) error {
	const delta = otlp.AggregationTemporality_AGGREGATION_TEMPORALITY_DELTA
	numbers := slices.Concat(m.GetGauge().GetDataPoints(), m.GetSum().GetDataPoints())
	histograms, summaries := m.GetHistogram().GetDataPoints(), m.GetSummary().GetDataPoints()
	exponentials := m.GetExponentialHistogram().GetDataPoints()
	points := len(numbers) + len(histograms) + len(summaries) + len(exponentials)
	named, typ := otlptranslator.Metric{Name: m.GetName(), Unit: m.GetUnit(), Type: otlptranslator.MetricTypeGauge}, "gauge"
	switch {
	case m.GetSum().GetAggregationTemporality() == delta, m.GetHistogram().GetAggregationTemporality() == delta,
		m.GetExponentialHistogram().GetAggregationTemporality() == delta:
		t.batch.Reject(points, "metric %.100q: delta temporality is not supported", m.GetName())
		return nil
	case len(m.GetName())+len(m.GetUnit()) > MaxKeyBytes:
		t.batch.Reject(points, "metric %.100q: the name exceeds the limit of %d bytes", m.GetName(), MaxKeyBytes)
		return nil
	case m.GetSum().GetIsMonotonic():
		named.Type, typ = otlptranslator.MetricTypeMonotonicCounter, "counter"
	case m.GetSum() != nil:
		named.Type = otlptranslator.MetricTypeNonMonotonicCounter
	case m.GetHistogram() != nil:
		named.Type, typ = otlptranslator.MetricTypeHistogram, "histogram"
	case m.GetExponentialHistogram() != nil:
		named.Type, typ = otlptranslator.MetricTypeExponentialHistogram, "histogram"
	case m.GetSummary() != nil:
		named.Type, typ = otlptranslator.MetricTypeSummary, "summary"
	}
	name, err := (&otlptranslator.MetricNamer{WithMetricSuffixes: true}).Build(named)
	if err != nil {
		t.batch.Reject(points, "metric %.100q: %.200s", m.GetName(), err.Error())
		return nil
	}
	t.isCumulative = m.GetGauge() == nil
	for _, p := range numbers {
		t.addNumber(name, p)
	}
	for _, p := range histograms {
		t.addHistogram(name, p)
	}
	for _, p := range exponentials {
		t.addExponential(name, p)
	}
	for _, p := range summaries {
		t.beginPoint(p)
		t.add(name+"_sum", p.GetSum())
		t.add(name+"_count", float64(p.GetCount()))
		for _, q := range p.GetQuantileValues() {
			t.labels["quantile"] = formatFloat(q.GetQuantile())
			t.add(name, q.GetValue())
		}
	}
	unit := (&otlptranslator.UnitNamer{}).Build(m.GetUnit())
	return cmp.Or(t.err, t.batch.addMetadata([]byte(name), typ, []byte(m.GetDescription()), []byte(unit)))
}

func (t *target) addNumber(name string, p *otlp.NumberDataPoint) {
	t.batch.Discarded[point.Exemplars] += len(p.GetExemplars())
	if p.GetValue() == nil && !hasNoValue(p) {
		t.batch.Reject(1, "metric %.100q: a point has no value", name)
		return
	}
	t.beginPoint(p)
	t.add(name, cmp.Or(p.GetAsDouble(), float64(p.GetAsInt())))
}

// hasNoValue reports whether a point says that its series has ended.
func hasNoValue(p dataPoint) bool {
	return p.GetFlags()&uint32(otlp.DataPointFlags_DATA_POINT_FLAGS_NO_RECORDED_VALUE_MASK) != 0
}

func (t *target) addHistogram(name string, p *otlp.HistogramDataPoint) {
	t.batch.Discarded[point.Exemplars] += len(p.GetExemplars())
	// The last bucket has no bound, and its count follows from the total.
	if bounds, counts := len(p.GetExplicitBounds()), len(p.GetBucketCounts()); (counts < bounds || counts > bounds+1) && !hasNoValue(p) {
		t.batch.Reject(1, "metric %.100q: a histogram has %d counts for %d bounds", name, counts, bounds)
		return
	}
	t.beginPoint(p)
	if p.Sum != nil {
		t.add(name+"_sum", p.GetSum())
	}
	t.add(name+"_count", float64(p.GetCount()))
	// A bucket of Prometheus includes all lower ones.
	var total uint64
	for i := range min(len(p.GetExplicitBounds()), len(p.GetBucketCounts())) {
		total += p.GetBucketCounts()[i]
		t.labels["le"] = formatFloat(p.GetExplicitBounds()[i])
		t.add(name+"_bucket", float64(total))
	}
	t.labels["le"] = []byte("+Inf")
	t.add(name+"_bucket", float64(p.GetCount()))
}

// defaultZeroThreshold is the width that Prometheus gives the zero bucket of an exponential histogram.
const defaultZeroThreshold = 1e-128

// addExponential adds an exponential histogram as a native one. OTLP's scale is the schema, and its
// buckets are numbered from their lower bound instead of the upper one.
func (t *target) addExponential(name string, p *otlp.ExponentialHistogramDataPoint) {
	t.batch.Discarded[point.Exemplars] += len(p.GetExemplars())
	t.beginPoint(p)
	if t.err != nil || hasNoValue(p) {
		t.add(name, 0) // a staleness marker
		return
	}
	schema := min(p.GetScale(), maxSchema)
	convert := func(side *otlp.ExponentialHistogramDataPoint_Buckets) Buckets {
		return mergeBuckets(func(yield func(int64, float64) bool) {
			for i, count := range side.GetBucketCounts() {
				if !yield(int64(side.GetOffset())+int64(i)+1, float64(count)) {
					return
				}
			}
		}, p.GetScale()-schema)
	}
	h := &Histogram{
		Count: float64(p.GetCount()), Sum: p.GetSum(), Schema: schema, Negative: convert(p.GetNegative()), Positive: convert(p.GetPositive()),
		ZeroThreshold: cmp.Or(p.GetZeroThreshold(), defaultZeroThreshold), ZeroCount: float64(p.GetZeroCount()),
	}
	t.beginSeries(name)
	t.err = cmp.Or(t.batch.addHistogram(t.millis(), h, true), t.endSeries())
}

func labelsOf(attributes []*common.KeyValue) map[string][]byte {
	labels := map[string][]byte{}
	// Attributes such as a.b and a_b get one label, which lists their values in the order of the keys.
	slices.SortStableFunc(attributes, func(a, b *common.KeyValue) int { return cmp.Compare(a.GetKey(), b.GetKey()) })
	for _, a := range attributes {
		text := attributeText(a.GetValue())
		if text == "" || len(labels) > MaxLabels {
			continue
		}
		name, err := (&otlptranslator.LabelNamer{PreserveMultipleUnderscores: true}).Build(a.GetKey())
		if err != nil {
			name = a.GetKey() // it has no ASCII letter or digit
		}
		if earlier, ok := labels[name]; ok {
			labels[name] = append(earlier, ';')
		}
		labels[name] = append(labels[name], text...)
	}
	return labels
}

func (t *target) beginPoint(p dataPoint) {
	t.point, t.labels = p, labelsOf(p.GetAttributes())
	t.noteTime()
	for name, text := range t.promoted {
		if t.labels[name] == nil { // as in Prometheus, the point's own attribute wins
			t.labels[name] = text
		}
	}
	for name := range t.identity {
		// As in a scrape. Overwriting the attribute would merge the series that differ only in it.
		if own, ok := t.labels[name]; ok && !slices.Equal(own, t.identity[name]) {
			for t.labels[name] != nil {
				name = "exported_" + name
			}
			t.labels[name] = own
		}
	}
	maps.Copy(t.labels, t.identity)
}

// add adds one sample of the current point.
func (t *target) add(metric string, value float64) {
	if t.err != nil {
		return
	}
	if hasNoValue(t.point) {
		value = math.Float64frombits(StaleBits)
	}
	t.beginSeries(metric)
	t.err = cmp.Or(t.batch.addSample(t.millis(), value), t.endSeries())
}

func (t *target) millis() int64 { return int64(t.point.GetTimeUnixNano() / 1e6) }

// beginSeries begins a series with the labels of the current point.
func (t *target) beginSeries(metric string) {
	b := t.batch
	b.beginSeries()
	b.addLabel([]byte(NameLabel), []byte(metric))
	for name, text := range t.labels {
		// A name that is cut here still exceeds the limit.
		b.addLabel([]byte(name[:min(len(name), MaxKeyBytes)]), text)
	}
}

func formatFloat(f float64) []byte { return strconv.AppendFloat(nil, f, 'f', -1, 64) }

// attributeText returns a string as it is, and any other value in JSON.
func attributeText(v *common.AnyValue) string {
	switch plain := plainValue(v).(type) {
	case nil:
		return ""
	case string:
		return plain
	default:
		text, _ := json.Marshal(plain) // plainValue returns nothing that JSON lacks
		return string(text)
	}
}

func plainValue(v *common.AnyValue) any {
	switch v := v.GetValue().(type) {
	case *common.AnyValue_StringValue:
		return v.StringValue
	case *common.AnyValue_BoolValue:
		return v.BoolValue
	case *common.AnyValue_IntValue:
		return v.IntValue
	case *common.AnyValue_DoubleValue:
		if math.IsNaN(v.DoubleValue) || math.IsInf(v.DoubleValue, 0) {
			return string(formatFloat(v.DoubleValue))
		}
		return v.DoubleValue
	case *common.AnyValue_BytesValue:
		return base64.StdEncoding.EncodeToString(v.BytesValue)
	case *common.AnyValue_ArrayValue:
		list := []any{}
		for _, element := range v.ArrayValue.GetValues() {
			list = append(list, plainValue(element))
		}
		return list
	case *common.AnyValue_KvlistValue:
		members := map[string]any{}
		for _, member := range v.KvlistValue.GetValues() {
			members[member.GetKey()] = plainValue(member.GetValue())
		}
		return members
	}
	return nil
}
