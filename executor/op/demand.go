package op

// Demand is the number of further rows that a consumer is certain to take. The consumer sets it
// before it calls Next, and operators with side effects work on no more rows than that. The zero
// Demand asks for one row at a time, and a nil *Demand for all rows.
type Demand struct{ rows int64 }

// Set changes the demand. It does nothing if d is nil.
func (d *Demand) Set(rows int64) {
	if d != nil {
		d.rows = rows
	}
}

// Of returns how many of n available rows are in demand. That is at least one, unless n is 0.
func (d *Demand) Of(n int) int {
	if d == nil {
		return n
	}
	return int(min(int64(n), max(d.rows, 1)))
}
