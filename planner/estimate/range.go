package estimate

// Range is an estimate with the lowest and the highest value that an execution may plausibly meet. They
// differ if a column has no statistics, or if a value is not known yet.
type Range struct{ Low, Likely, High float64 }

// Exactly returns an estimate that leaves no doubt.
func Exactly(v float64) Range { return Range{v, v, v} }

// guess returns a fraction of the rows about which the statistics say nothing.
func guess(share float64) Range { return Range{0, min(share, 1), 1} }

// IsDoubtful reports whether the ends differ.
func (r Range) IsDoubtful() bool { return r.Low < r.High }

// Plus returns the sum of two estimates.
func (r Range) Plus(o Range) Range { return Range{r.Low + o.Low, r.Likely + o.Likely, r.High + o.High} }

// Times returns the product of two estimates.
func (r Range) Times(o Range) Range {
	return Range{r.Low * o.Low, r.Likely * o.Likely, r.High * o.High}
}

// Scaled returns the estimate times a factor.
func (r Range) Scaled(factor float64) Range { return r.Times(Exactly(factor)) }

// AtLeastOne rounds a number of rows up to one. The Low of a mere guess stays 0, which tells it from an
// estimate that rests on statistics.
func (r Range) AtLeastOne() Range {
	if r.Low > 0 {
		r.Low = max(r.Low, 1)
	}
	return Range{r.Low, max(r.Likely, 1), max(r.High, 1)}
}
