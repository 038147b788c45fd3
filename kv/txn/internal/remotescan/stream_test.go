package remotescan

import (
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/scan/read"
)

// recordedStream returns its messages, and then ends.
type recordedStream struct{ messages [][]byte }

func (p *recordedStream) Close() {}

func (p *recordedStream) Send([]byte) error { return nil }

func (p *recordedStream) Recv() (message []byte, err error) {
	if len(p.messages) == 0 {
		return nil, io.EOF
	}
	message, p.messages = p.messages[0], p.messages[1:]
	return message, nil
}

// locatorMessage returns a batch of sendLocators. Each key is its own locator, and its first byte is its group.
func locatorMessage(t testing.TB, kind byte, keys ...string) []byte {
	b := vector.NewBuilder(entryColumns()...)
	for _, key := range keys {
		require.NoError(t, b.AppendDatums([]vector.Datum{vector.StringDatum(key), vector.StringDatum(key), vector.IntDatum(1)}))
	}
	return new(vector.BlockEncoder).Append([]byte{kind, 0, 0, 0}, b.Batch())
}

// replay returns a stream for each message.
func replay(t testing.TB, messages ...[]byte) (streams []*siteStream) {
	for _, m := range messages {
		streams = append(streams, &siteStream{
			ctx: t.Context(), scan: &scan{}, stream: &recordedStream{[][]byte{m}}, decoder: vector.NewBlockDecoder(entryColumns()...),
		})
	}
	return streams
}

// readLocators merges the messages of several sites.
func readLocators(t testing.TB, groups int, messages ...[]byte) (all []string, err error) {
	for next := mergeLocators(replay(t, messages...), read.Order{By: read.KeyOrder, Groups: groups}); ; {
		locators, err := next()
		if len(locators) == 0 || err != nil {
			return all, err
		}
		for _, l := range locators {
			all = append(all, string(l))
		}
	}
}

func TestMergeLocators(t *testing.T) {
	sites := [][]byte{locatorMessage(t, msgBatch, "a2", "c1"), locatorMessage(t, msgBatch, "a1", "b1")}
	for groups, want := range [][]string{{"a1", "a2", "b1", "c1"}, {"a1", "b1", "c1"}} {
		got, err := readLocators(t, groups, sites...)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

// No site sends these messages, although their blocks have a correct checksum.
func TestInvalidBatchMessages(t *testing.T) {
	_, err := readLocators(t, 0, locatorMessage(t, msgPaused+1, "key"))
	require.ErrorIs(t, err, wire.ErrCorrupt, "an unknown kind")
	_, err = readLocators(t, 0, locatorMessage(t, msgBatch))
	require.ErrorIs(t, err, wire.ErrCorrupt, "no rows")
}

// receiveBatch passes a message through both merges.
func receiveBatch(t testing.TB, message []byte) (asRows, asLocators error) {
	_, asRows = mergeSlices(replay(t, message))()
	_, asLocators = readLocators(t, 0, message)
	return asRows, asLocators
}

// A batch that is cut short is refused, and one with a changed byte causes no panic.
func TestDamagedBatchMessages(t *testing.T) {
	valid := locatorMessage(t, msgBatch, "a1", "b1")
	require.NoError(t, errors.Join(receiveBatch(t, valid)))
	for n := range valid {
		asRows, asLocators := receiveBatch(t, valid[:n])
		require.Error(t, asRows, "cut to %d bytes", n)
		require.Error(t, asLocators, "cut to %d bytes", n)
	}
	rng := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		damaged := slices.Clone(valid)
		damaged[rng.IntN(len(damaged))] = byte(rng.Uint32())
		require.NotPanics(t, func() { _, _ = receiveBatch(t, damaged) }, "%x", damaged)
	}
}

func FuzzBatchMessages(f *testing.F) {
	f.Add(locatorMessage(f, msgBatch, "a1", "b1"))
	f.Fuzz(func(t *testing.T, message []byte) { _, _ = receiveBatch(t, message) })
}
