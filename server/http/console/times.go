package console

import (
	"encoding/json"
	"strings"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/value"
)

// addISOTimes fills Times if the session does not print in the ISO style. The browser could not read the other
// styles, whose zones are abbreviations.
func (r *queryResponse) addISOTimes(dateStyle, timeZone string) {
	style, order, _ := strings.Cut(dateStyle, ", ")
	if style == "ISO" {
		return
	}
	zones := value.NewZones()
	zone, ok := zones.Load(timeZone)
	if !ok {
		return
	}
	styled := value.Settings{Zone: zone, Zones: zones, DateStyle: value.DateStyleOf(style), DateOrder: order}
	for _, result := range r.Results {
		result.addISOTimes(&styled)
	}
}

func (r *result) addISOTimes(styled *value.Settings) {
	iso := value.Settings{Zone: styled.Zone}
	r.Times = map[string]string{}
	for _, encoded := range r.Rows {
		var row []string
		_ = json.Unmarshal(encoded, &row) // addRow has encoded it
		for i, c := range r.Columns {
			if c.Type != "date" && c.Type != "timestamp" && c.Type != "timestamptz" {
				continue
			}
			t, _ := types.ByOID(c.OID)
			// A text that would be printed otherwise has been misread, or comes from before a SET in the script.
			if d, err := value.Parse(t, row[i], styled); err == nil && value.Text(t, d, styled) == row[i] {
				r.Times[row[i]] = value.Text(t, d, &iso)
			}
		}
	}
}
