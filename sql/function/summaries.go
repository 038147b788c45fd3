package function

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/types"
)

// summaryAggregates are the aggregates of the TimescaleDB toolkit. Those with the prefix fasti_ take
// their rows in any order, for a window that is not ordered by time.
const summaryAggregates = `
counter_agg(timestamptz,float8) countersummary
gauge_agg(timestamptz,float8) gaugesummary
time_weight(text,timestamptz,float8) timeweightsummary
fasti_counter_agg(timestamptz,float8) countersummary
fasti_gauge_agg(timestamptz,float8) gaugesummary
fasti_time_weight(text,timestamptz,float8) timeweightsummary
stats_agg(float8) statssummary1d n
stats_agg(float8,float8) statssummary2d n
rollup(countersummary) countersummary
rollup(gaugesummary) gaugesummary
rollup(timeweightsummary) timeweightsummary
rollup(statssummary1d) statssummary1d
rollup(statssummary2d) statssummary2d
rolling(statssummary1d) statssummary1d
rolling(statssummary2d) statssummary2d
`

// The accessors of summaries. @ stands for the summary's type, and the parameters' names and
// defaults follow the semicolon.
const (
	seriesAccessors = `
first_val(@) float8
last_val(@) float8
first_time(@) timestamptz
last_time(@) timestamptz
`
	gaugeAccessors = seriesAccessors + `
delta(@) float8
rate(@) float8
time_delta(@) float8
idelta_left(@) float8
idelta_right(@) float8
irate_left(@) float8
irate_right(@) float8
num_elements(@) int8
num_changes(@) int8
slope(@) float8
intercept(@) float8
corr(@) float8
interpolated_delta(@,timestamptz,interval,@,@) float8 n s; start duration prev=NULL next=NULL
interpolated_rate(@,timestamptz,interval,@,@) float8 n s; start duration prev=NULL next=NULL
`
	timeWeightAccessors = seriesAccessors + `
average(@) float8
integral(@,text) float8; unit=second
interpolated_average(@,timestamptz,interval,@,@) float8 n s; start duration prev=NULL next=NULL
interpolated_integral(@,timestamptz,interval,@,@,text) float8 n s; start interval prev=NULL next=NULL unit=second
`
	// variableAccessors read one variable of a stats_agg. With two variables, % is _x or _y.
	variableAccessors = `
average%(@) float8
sum%(@) float8
stddev%(@,text) float8; method=sample
variance%(@,text) float8; method=sample
skewness%(@,text) float8; method=sample
kurtosis%(@,text) float8; method=sample
`
	pairAccessors = `
num_vals(@) int8
slope(@) float8
intercept(@) float8
x_intercept(@) float8
corr(@) float8
determination_coeff(@) float8
covariance(@,text) float8; method=sample
`
)

func (t *table) addSummaries() {
	t.addLines(Aggregate, summaryAggregates)
	variable := func(suffix string) string { return strings.ReplaceAll(variableAccessors, "%", suffix) }
	t.addAccessors(types.CounterSummary, gaugeAccessors+"num_resets(@) int8\ncounter_zero_time(@) timestamptz")
	t.addAccessors(types.GaugeSummary, gaugeAccessors+"gauge_zero_time(@) timestamptz")
	t.addAccessors(types.TimeWeightSummary, timeWeightAccessors)
	t.addAccessors(types.StatsSummary1D, variable("")+"num_vals(@) int8")
	t.addAccessors(types.StatsSummary2D, variable("_x")+variable("_y")+pairAccessors)
}

func (t *table) addAccessors(of types.ID, text string) {
	for line := range strings.Lines(strings.ReplaceAll(text, "@", types.Of(of).Udt())) {
		line, names, _ := strings.Cut(strings.TrimSpace(line), ";")
		if line != "" {
			t.addLines(Scalar, line)
			t.addNames(string(t.all[len(t.all)-1].ID) + " summary " + names)
		}
	}
}

// UsesSummaries reports whether a function takes or returns one of the toolkit's summaries.
func (s *Signature) UsesSummaries() bool {
	return s.Result.Elem().IsSummary() || len(s.Args) > 0 && s.Args[0].Elem().IsSummary()
}

// SummarizesSeries reports whether an aggregate needs its input in the order of time: counter_agg,
// gauge_agg, time_weight and their rollups, and state_agg.
func (s *Signature) SummarizesSeries() bool {
	return s.Kind == Aggregate &&
		(s.Result == types.CounterSummary || s.Result == types.GaugeSummary || s.Result == types.TimeWeightSummary || s.Name == "state_agg")
}

// IsAccessor reports whether a scalar or set-returning function of this name reads a summary.
func IsAccessor(name string) bool {
	return slices.ContainsFunc(signatures().byName[name], func(s *Signature) bool { return (s.Kind == Scalar || s.Kind == SetReturning) && s.UsesSummaries() })
}

// withoutGuessedSummaries removes the candidates that would take an untyped first argument for a
// summary, if the name has other functions too. A call such as stddev($1) then means what it does in
// PostgreSQL.
func (t *table) withoutGuessedSummaries(name string, in []types.Type, fits []candidate) []candidate {
	if len(in) == 0 || in[0].ID != types.Unknown || !slices.ContainsFunc(t.byName[name], func(s *Signature) bool { return !s.UsesSummaries() }) {
		return fits
	}
	return slices.DeleteFunc(fits, func(c candidate) bool { return c.sig.UsesSummaries() })
}
