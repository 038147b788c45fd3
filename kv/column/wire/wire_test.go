package wire

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

type keyError struct{ key string }

func (e *keyError) Error() string { return "key " + e.key }

func testErrors() Errors {
	return Errors{
		Sentinels: []error{io.EOF, io.ErrClosedPipe},
		Details: []Detail{DetailOf(
			func(w *Writer, e *keyError) { w.String(e.key) },
			func(r *Reader) *keyError { return &keyError{r.String()} })},
	}
}

// A decoded error has the text of the original and wraps the same sentinels and typed errors.
func TestErrorsKeepTheirIdentity(t *testing.T) {
	sent := fmt.Errorf("insert: %w: %w", io.ErrClosedPipe, &keyError{"k"})
	got := testErrors().Decode(FailureOf(testErrors().Encode(sent)))
	require.EqualError(t, got, sent.Error())
	require.ErrorIs(t, got, io.ErrClosedPipe)
	require.NotErrorIs(t, got, io.EOF)
	key, ok := errors.AsType[*keyError](got)
	require.True(t, ok)
	require.Equal(t, "k", key.key)

	// An older program knows fewer errors, and still gets the text.
	require.EqualError(t, Errors{}.Decode(testErrors().Encode(sent)), sent.Error())
}

// Random messages decode to what was written, and every proper prefix is refused.
func TestRoundTrip(t *testing.T) {
	type message struct {
		u    uint64
		i    int64
		b    bool
		list []string
	}
	read := func(b []byte) (message, error) {
		r := NewReader(b)
		m := message{r.Uint(), r.Int(), r.Bool(), ReadList(r, r.String)}
		return m, r.Done()
	}
	rng := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		m := message{u: rng.Uint64() >> rng.IntN(64), i: -rng.Int64() >> rng.IntN(64), b: rng.IntN(2) == 0}
		for range rng.IntN(4) {
			m.list = append(m.list, string(make([]byte, rng.IntN(200))))
		}
		var w Writer
		w.Uint(m.u)
		w.Int(m.i)
		w.Bool(m.b)
		WriteList(&w, m.list, w.String)
		got, err := read(w.B)
		require.NoError(t, err)
		require.Equal(t, m, got)
		_, err = read(w.B[:rng.IntN(len(w.B))])
		require.ErrorIs(t, err, ErrCorrupt)
	}
}

// Arbitrary bytes decode to an error with the given text, without a panic.
func FuzzErrors(f *testing.F) {
	f.Add(FailureOf(testErrors().Encode(errors.Join(io.EOF, &keyError{"k"}))).Data)
	f.Fuzz(func(t *testing.T, data []byte) {
		require.EqualError(t, testErrors().Decode(&Failure{Text: "text", Data: data}), "text")
	})
}
