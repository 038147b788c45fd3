package function

import (
	"fmt"

	"github.com/dejaq/fasti/meta/types"
)

// The planner calls fasti_range_first and fasti_range_last for the least and the greatest element of
// a range that is not a numrange. If the range has no elements, the first is above the last.
const rangeFunctions = `
=(anyrange,anyrange) bool t
<>(anyrange,anyrange) bool t
<(anyrange,anyrange) bool t
<=(anyrange,anyrange) bool t
>(anyrange,anyrange) bool t
>=(anyrange,anyrange) bool t
@>(anyrange,anyrange) bool t
<@(anyrange,anyrange) bool t
@>(anyrange,anyelement) bool t
<@(anyelement,anyrange) bool t
&&(anyrange,anyrange) bool t
<<(anyrange,anyrange) bool t
>>(anyrange,anyrange) bool t
&<(anyrange,anyrange) bool t
&>(anyrange,anyrange) bool t
-|-(anyrange,anyrange) bool t
+(anyrange,anyrange) anyrange
*(anyrange,anyrange) anyrange t
-(anyrange,anyrange) anyrange
range_merge(anyrange,anyrange) anyrange t
lower(anyrange) anyelement t
upper(anyrange) anyelement t
isempty(anyrange) bool t
lower_inc(anyrange) bool t
upper_inc(anyrange) bool t
lower_inf(anyrange) bool t
upper_inf(anyrange) bool t
fasti_range_first(anyrange) anyelement t
fasti_range_last(anyrange) anyelement t
`

func (t *table) addRanges() {
	t.addLines(Scalar, rangeFunctions)
	for id := types.Int4Range; id.IsRange(); id++ {
		const constructors = "%[1]s(%[2]s,%[2]s) %[1]s n\n%[1]s(%[2]s,%[2]s,text) %[1]s n"
		t.addLines(Scalar, fmt.Sprintf(constructors, types.Of(id).Udt(), types.Of(id.Subtype()).Udt()))
	}
}
