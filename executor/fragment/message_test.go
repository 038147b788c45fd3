package fragment

import (
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

func sampleRequest() *request {
	integer := types.Of(types.Int4)
	table := &schema.Table{
		ID: 20000, Version: 1, Namespace: "public", Name: "t", Time: -1, Partitions: 1, Replicas: 1,
		Columns: []schema.Column{{ID: 1, Name: "n", Type: integer}},
	}
	scan := &physical.Scan{Table: table, Columns: []int{0}, Out: []physical.Field{{Type: integer}}}
	return &request{
		plan: &physical.Project{Input: scan, Exprs: []expr.Expr{expr.Column{T: integer}}, Out: scan.Out},
		options: op.Options{
			SiteWorkers: 3,
			Params:      []vector.Datum{vector.NullDatum, vector.IntDatum(-3), vector.FloatDatum(0.5), vector.StringDatum("text")},
			Now:         time.Unix(1e9, 1).UTC(), Clock: time.Unix(1e9, 2).UTC(), Values: value.Default(),
			BatchRows: 3, MemoryLimit: 1 << 30, WorkMem: 1 << 20,
		},
		fileLimit: -1, paced: true, brief: true,
	}
}

// reencodeRequest returns nil if b is no request. Otherwise it checks that the encoding is stable.
func reencodeRequest(t *testing.T, b []byte) []byte {
	m, _, err := decodeRequest(b, "v1", nil, decodePlan)
	if err != nil {
		return nil
	}
	first := m.encode("v1")
	m, _, err = decodeRequest(first, "v1", nil, decodePlan)
	require.NoError(t, err)
	require.Equal(t, first, m.encode("v1"))
	return first
}

// oneMessage is a stream that ends after one message.
type oneMessage struct{ message []byte }

func (*oneMessage) Send([]byte) error { return nil }
func (*oneMessage) Close()            {}

func (p *oneMessage) Recv() (message []byte, err error) {
	if message, p.message = p.message, nil; message == nil {
		return nil, io.EOF
	}
	return message, nil
}

func noticeMessage(e *sqlerr.Error) []byte {
	w := wire.Writer{B: []byte{kindNotice}}
	writeError(&w, e)
	return w.B
}

// reencodeAnswer returns nil if b is neither a notice nor an end message.
func reencodeAnswer(_ *testing.T, b []byte) []byte {
	s := stream{pipe: &oneMessage{b}}
	switch d, err := s.read(); {
	case err != nil || d.rows != nil:
		return nil
	case d.notice != nil:
		return noticeMessage(d.notice)
	}
	return s.end.encode()
}

func sampleAnswers() [][]byte {
	end := summary{examined: 6, time: time.Second, stats: []*op.Stats{{Loops: 1, Rows: 2, Startup: 3, Total: 4, Figures: []op.Figure{{Name: "read", Value: 5, Bytes: true}}}}}
	return [][]byte{end.encode(), noticeMessage(&sqlerr.Error{Code: sqlerr.Warning, Message: "message", Hint: "hint", Pos: 7})}
}

// A message survives the round trip, is refused if it is cut short, and causes no panic if damaged.
func TestMessages(t *testing.T) {
	check := func(valid []byte, reencode func(*testing.T, []byte) []byte) {
		require.Equal(t, valid, reencode(t, valid))
		for n := range valid {
			require.Nil(t, reencode(t, valid[:n]), "cut to %d bytes", n)
		}
		rng := rand.New(rand.NewPCG(1, 2))
		for range 2000 {
			damaged := slices.Clone(valid)
			damaged[rng.IntN(len(damaged))] = byte(rng.Uint32())
			reencode(t, damaged)
		}
	}
	check(sampleRequest().encode("v1"), reencodeRequest)
	for _, answer := range sampleAnswers() {
		check(answer, reencodeAnswer)
	}
	_, _, err := decodeRequest(sampleRequest().encode("v2"), "v1", nil, decodePlan)
	require.ErrorIs(t, err, ErrVersion)
}

func FuzzRequest(f *testing.F) {
	f.Add(sampleRequest().encode("v1"))
	f.Fuzz(func(t *testing.T, b []byte) { reencodeRequest(t, b) })
}

func FuzzAnswer(f *testing.F) {
	for _, answer := range sampleAnswers() {
		f.Add(answer)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if first := reencodeAnswer(t, b); first != nil {
			require.Equal(t, first, reencodeAnswer(t, first))
		}
	})
}

// Builds with the same release number can differ in their encoding of plans. Only a new protocol makes their
// coordinators run a fragment themselves, instead of failing the query. So the protocol must rise whenever the encoding does.
func TestProtocolFollowsPlanEncoding(t *testing.T) {
	encoding := int(physical.Encode(sampleRequest().plan)[0])
	require.Equal(t, [2]int{9, 8}, [2]int{protocol, encoding})
}
