package summary

import "cmp"

// Candle is the result and the state of candlestick_agg. Candles merge in any order. The zero Candle is empty.
type Candle struct {
	Open, High, Low, Close Point
	// Ticks counts the rows, and Traded those that had a volume.
	Ticks, Traded int64
	// Turnover is the sum of price × volume.
	Volume, Turnover float64
}

// Trade gives a candle of one tick its volume, at a typical price.
func (c *Candle) Trade(volume, price float64) {
	c.Traded, c.Volume, c.Turnover = 1, volume, float64(volume*price)
}

// Merge adds the ticks of o. Ties are decided by the values alone, so that the order of the rows does not matter.
func (c *Candle) Merge(o *Candle) {
	if c.Ticks == 0 {
		*c = *o
		return
	}
	if o.Open.Time < c.Open.Time || o.Open.Time == c.Open.Time && cmp.Less(o.Open.Value, c.Open.Value) {
		c.Open = o.Open
	}
	if o.Close.Time > c.Close.Time || o.Close.Time == c.Close.Time && cmp.Less(o.Close.Value, c.Close.Value) {
		c.Close = o.Close
	}
	// The prices are negated because cmp.Compare takes NaN for the least value, and SQL for the greatest.
	if by := cmp.Compare(-c.High.Value, -o.High.Value); by > 0 || by == 0 && o.High.Time < c.High.Time {
		c.High = o.High
	}
	if by := cmp.Compare(-c.Low.Value, -o.Low.Value); by < 0 || by == 0 && o.Low.Time < c.Low.Time {
		c.Low = o.Low
	}
	c.Ticks, c.Traded = addCounts(c.Ticks, o.Ticks), addCounts(c.Traded, o.Traded)
	c.Volume, c.Turnover = c.Volume+o.Volume, c.Turnover+o.Turnover
}

func (c *Candle) code(k *coder) {
	k.expect(Candlestick)
	k.int(&c.Ticks)
	k.int(&c.Traded)
	k.points(&c.Open, &c.High, &c.Low, &c.Close)
	k.floats(&c.Volume, &c.Turnover)
}

// DecodeCandle reads a candlestick.
func DecodeCandle(b []byte) (c Candle, err error) {
	k := coder{b: b, reading: true}
	if c.code(&k); !k.complete() || c.Ticks < 1 || c.Ticks > maxCount || c.Traded < 0 || c.Traded > c.Ticks {
		return c, invalid()
	}
	return c, nil
}

// AppendState appends the summary, or nothing if there were no rows.
func (c *Candle) AppendState(dst []byte) []byte { return appendIf(c.Ticks > 0, dst, c.code) }

// MergeState adds a state or a summary.
func (c *Candle) MergeState(b []byte) error { return mergeEncoded(b, DecodeCandle, c.Merge) }

// AppendResult implements State.
func (c *Candle) AppendResult(dst []byte) ([]byte, error) { return c.AppendState(dst), nil }

// Bytes implements State.
func (*Candle) Bytes() int64 { return 0 }
