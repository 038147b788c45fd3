package query

import (
	"context"
	"fmt"
	"net/url"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/require"
)

// TestLookups checks which matchers use the index. One that accepts a missing label must not.
func TestLookups(t *testing.T) {
	for selector, want := range map[string]string{
		`m{a="1",b="",c!="2",d=~"3"}`: "[map[__name__:m a:1 d:3]]",
		`{a=~"x|y",b="1"}`:            "[map[a:x b:1] map[a:y b:1]]",
		`{a=~"x|",b=~"(?i)y",c!~"z"}`: "[map[]]",
	} {
		matchers, err := parser.NewParser(parser.Options{}).ParseMetricSelector(selector)
		require.NoError(t, err)
		require.Equal(t, want, fmt.Sprint(lookups(matchers)), selector)
	}
}

// FuzzParams checks that no parameter gives a step of zero or a time that overflows nanoseconds.
func FuzzParams(f *testing.F) {
	for _, seed := range []string{"1.5", "0", "0s", "5m", "NaN", "-Inf", "1e300", "9999-01-01T00:00:00Z"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		p := params{Values: url.Values{"x": {text}}}
		require.Positive(t, p.duration("x", time.Second).Milliseconds())
		at := p.time("x", time.Unix(0, 0))
		require.Equal(t, at.UnixMilli(), at.UnixNano()/1e6)
	})
}

// TestLargeQueriesTakeTurns fills the budget with one query. A small one still runs, and a large one waits.
func TestLargeQueriesTakeTurns(t *testing.T) {
	e := newEngine(8000 * pointBytes)
	huge, large, small := resultShare{engine: e}, resultShare{engine: e}, resultShare{engine: e}
	huge.expect(1e12, 0)
	large.expect(100, 100)
	small.expect(100, 0)
	require.NoError(t, huge.acquire(t.Context()))
	require.NoError(t, small.acquire(t.Context()))
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	require.ErrorIs(t, large.acquire(ctx), context.DeadlineExceeded)
	huge.release()
	require.NoError(t, large.acquire(t.Context()))
}
