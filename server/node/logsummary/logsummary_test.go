package logsummary

import (
	"bytes"
	"fmt"
	"log/slog"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func newLogger() (*slog.Logger, *Handler, *bytes.Buffer) {
	var out bytes.Buffer
	h := New(slog.NewTextHandler(&out, nil))
	return slog.New(h), h, &out
}

// TestRepeatedWarnings logs warnings as etcd, Raft and Pebble do, and counts the lines over several intervals.
func TestRepeatedWarnings(t *testing.T) {
	log, h, out := newLogger()
	repeat := func() {
		out.Reset()
		for i := range 100 {
			log.With(slog.String("component", "etcd")).Warn("metadata store", slog.String("event", "apply request took too long"),
				slog.Duration("took", time.Duration(i)), slog.String("request", strings.Repeat("k", i)))
			log.Warn("raft", slog.String("message", fmt.Sprintf("1%x stepped down at term %d", i, i)))
			log.Error("pebble", slog.Any("error", fmt.Errorf("open %06d.sst: no space", i)))
			log.Info("routine")
		}
	}
	lines := func(text string) int { return strings.Count(out.String(), text) }
	repeat()
	log.Warn("metadata store", slog.String("event", "leader failed to send out heartbeat on time"))
	require.Equal(t, []int{3, 3, 3, 100, 1}, []int{lines("too long"), lines("stepped down"), lines("no space"), lines("routine"), lines("heartbeat")})
	h.Flush(t.Context())
	require.Equal(t, 3, lines("repeated=97\n"))
	require.Regexp(t, `level=WARN msg="metadata store" component=etcd event="apply request took too long" took=3ns request=kkk repeated=97`, out.String())

	// A warning that goes on takes one line for each interval.
	repeat()
	h.Flush(t.Context())
	require.Equal(t, []int{1, 3}, []int{lines("too long"), lines("repeated=100\n")})

	// After a quiet interval it is news again.
	h.Flush(t.Context())
	require.Empty(t, h.table.kinds)
	require.Empty(t, h.table.perMessage)
	repeat()
	require.Equal(t, 3, lines("too long"))
}

// TestMemoryIsBounded logs warnings that all differ. The first ones appear, and all are counted.
func TestMemoryIsBounded(t *testing.T) {
	log, h, out := newLogger()
	const records = 20_000
	for i := range records {
		event := strings.Map(func(digit rune) rune { return digit - '0' + 'a' }, strconv.Itoa(i))
		log.Warn("failed to pack", slog.Int("table", i))
		log.Warn("metadata store", slog.String("event", event))
	}
	require.Len(t, h.table.kinds, maxKinds+1)
	require.Equal(t, maxKindsPerMessage+burst, strings.Count(out.String(), "failed to pack"))
	total := strings.Count(out.String(), "\n")
	h.Flush(t.Context())
	for _, m := range regexp.MustCompile(`repeated=(\d+)`).FindAllStringSubmatch(out.String(), -1) {
		n, err := strconv.Atoi(m[1])
		require.NoError(t, err)
		total += n
	}
	require.Equal(t, 2*records, total)
}
