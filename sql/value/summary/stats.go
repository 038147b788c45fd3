package summary

import "math"

// Moments describes one variable. M2, M3 and M4 are the sums of the second, third and fourth powers
// of the distances from Mean. Unlike sums of plain powers, they stay accurate far from zero.
type Moments struct {
	// Mean is kept in addition to Sum because it is exact if all values are equal, and M2 is then 0.
	Sum, Mean  float64
	M2, M3, M4 float64
}

// merge adds o, which describes nb values, to m, which describes na. The formulas are the pairwise
// updates of central moments.
func (m *Moments) merge(na float64, o Moments, nb float64) {
	n := na + nb
	d := o.Mean - m.Mean
	step := d / n
	cross := float64(d * step * na * nb)
	// The conversions round each product, so that arm64 does not fuse it with the addition.
	m.M4 += o.M4 + float64(cross*step*step*(float64(na*na)-float64(na*nb)+float64(nb*nb))) +
		float64(6*step*step*(float64(na*na*o.M2)+float64(nb*nb*m.M2))) + float64(4*step*(float64(na*o.M3)-float64(nb*m.M3)))
	m.M3 += o.M3 + float64(cross*step*(na-nb)) + float64(3*step*(float64(na*o.M2)-float64(nb*m.M2)))
	m.M2 += o.M2 + cross
	m.Mean += float64(step * nb)
	m.Sum += o.Sum
}

// momentsOf describes one value. The spread of an infinity or NaN is NaN, as in PostgreSQL.
func momentsOf(x float64) Moments {
	spread := 0.0
	if math.IsInf(x, 0) || math.IsNaN(x) {
		spread = math.NaN()
	}
	return Moments{Sum: x, Mean: x, M2: spread, M3: spread, M4: spread}
}

// Stats is the summary of N values of X, or of N pairs of X and Y.
type Stats struct {
	Kind Kind
	N    int64
	X, Y Moments
	Sxy  float64 // the sum of the products of the distances from the means
}

// Merge adds the values of o, which has the same kind.
func (s *Stats) Merge(o *Stats) {
	switch {
	case s.N == 0:
		*s = *o
	case o.N > 0:
		na, nb := float64(s.N), float64(o.N)
		if s.Kind == Stats2D {
			s.Sxy += o.Sxy + float64((o.X.Mean-s.X.Mean)*(o.Y.Mean-s.Y.Mean)*(na*nb/(na+nb)))
			s.Y.merge(na, o.Y, nb)
		}
		s.X.merge(na, o.X, nb)
		s.N = addCounts(s.N, o.N)
	}
}

// Line returns the least-squares line of Y over X.
func (s *Stats) Line() Line {
	return Line{MeanX: s.X.Mean, MeanY: s.Y.Mean, Sxx: s.X.M2, Syy: s.Y.M2, Sxy: s.Sxy}
}

func (s *Stats) code(c *coder) {
	c.header(&s.Kind)
	c.int(&s.N)
	c.floats(&s.X.Sum, &s.X.Mean, &s.X.M2, &s.X.M3, &s.X.M4)
	if s.Kind == Stats2D {
		c.floats(&s.Y.Sum, &s.Y.Mean, &s.Y.M2, &s.Y.M3, &s.Y.M4, &s.Sxy)
	}
}

// Append appends the encoding of s.
func (s *Stats) Append(dst []byte) []byte {
	c := coder{b: dst}
	s.code(&c)
	return c.b
}

// DecodeStats reads what Stats.Append wrote.
func DecodeStats(b []byte) (Stats, error) {
	var s Stats
	c := coder{b: b, reading: true}
	s.code(&c)
	if !c.complete() || s.Kind != Stats1D && s.Kind != Stats2D || s.N < 0 || s.N > maxCount || s.X.M2 < 0 || s.Y.M2 < 0 {
		return Stats{}, invalid()
	}
	return s, nil
}

// Line is a linear regression of y over x. Its methods return ok = false where PostgreSQL's regr_
// aggregates return NULL.
type Line struct{ MeanX, MeanY, Sxx, Syy, Sxy float64 }

// merge adds o, which describes nb points, to l, which describes na.
func (l *Line) merge(na float64, o Line, nb float64) {
	dx, dy := o.MeanX-l.MeanX, o.MeanY-l.MeanY
	share := nb / (na + nb)
	l.Sxx += o.Sxx + float64(dx*dx*na*share)
	l.Syy += o.Syy + float64(dy*dy*na*share)
	l.Sxy += o.Sxy + float64(dx*dy*na*share)
	l.MeanX += float64(dx * share)
	l.MeanY += float64(dy * share)
}

// Slope returns the growth of y for one unit of x.
func (l Line) Slope() (x float64, ok bool) { return l.Sxy / l.Sxx, l.Sxx != 0 }

// Intercept returns y at x = 0.
func (l Line) Intercept() (x float64, ok bool) { return l.MeanY - l.MeanX*l.Sxy/l.Sxx, l.Sxx != 0 }

// XIntercept returns x at y = 0. A vertical line has one, and a horizontal line has none.
func (l Line) XIntercept() (x float64, ok bool) {
	if l.Sxx == 0 {
		return l.MeanX, l.Syy != 0
	}
	return l.MeanX - l.MeanY*l.Sxx/l.Sxy, l.Sxy != 0
}

// Correlation returns Pearson's correlation coefficient.
func (l Line) Correlation() (x float64, ok bool) {
	return l.Sxy / math.Sqrt(l.Sxx*l.Syy), l.Sxx != 0 && l.Syy != 0
}

// Determination returns the coefficient of determination, which is 1 for a horizontal line.
func (l Line) Determination() (x float64, ok bool) {
	if l.Syy == 0 {
		return 1, l.Sxx != 0
	}
	return l.Sxy * l.Sxy / (l.Sxx * l.Syy), l.Sxx != 0
}
