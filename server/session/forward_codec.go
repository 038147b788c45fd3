package session

import (
	"cmp"
	"math"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// This file encodes forwarded statements and their replies.
//
//	job     Runner.Identity │ Runner.WriteOrigin │ request
//	reply   verdict │ whether the statement has run │ if so, its outcome, and otherwise the values that it has taken from sequences

// verdict is a worker's advice on the next run of a statement.
type verdict struct {
	kind       verdictKind
	hasWritten bool
	// elsewhere is the result of txn.Txn.GroupElsewhere.
	elsewhere schema.GroupID
}

type verdictKind uint8

const (
	// verdictHit means that the statement was short, and that the worker's node had all its rows.
	verdictHit verdictKind = iota
	verdictMiss
	// verdictNeedsOrigin stands for txn.ErrNeedsOrigin.
	verdictNeedsOrigin
)

func (v verdict) write(w *wire.Writer) {
	w.Uint(uint64(v.kind))
	w.Bool(v.hasWritten)
	w.Uint(uint64(v.elsewhere))
}

func readVerdict(r *wire.Reader) verdict {
	return verdict{verdictKind(r.UintMax(uint64(verdictNeedsOrigin))), r.Bool(), schema.GroupID(r.UintMax(math.MaxUint32))}
}

// request is a forwarded statement with its parameters.
type request struct {
	// query is what the client has sent, and text the statement. Positions in errors count from offset.
	query, text string
	offset      int
	// definitions is the catalog revision by which the origin has described the result and read the parameters.
	definitions int64
	isSimple    bool
	paramOIDs   []uint32
	params      []vector.Datum
	results     []int16
}

func writeRequest(w *wire.Writer, query string, p *portal, plan *statement.Plan, isSimple bool) {
	text, offset := p.statement.Text, 0
	if st := p.statement; st.IsSQL {
		text = st.Body
	} else if !st.IsWholeText {
		text, offset = text[st.Start:st.End], st.Start
	}
	if w.String(text); query == text {
		query = ""
	}
	w.String(query)
	w.Len(offset)
	w.Int(plan.Definitions())
	w.Bool(isSimple)
	wire.WriteList(w, p.statement.ParamTypes, func(t types.Type) { w.Uint(uint64(t.OID())) })
	wire.WriteList(w, p.params, w.Datum)
	wire.WriteList(w, p.results, func(format int16) { w.Uint(uint64(format)) })
}

func readRequest(r *wire.Reader) request {
	text := r.String()
	return request{
		text: text, query: cmp.Or(r.String(), text), offset: int(r.UintMax(math.MaxInt32)), definitions: r.Int(), isSimple: r.Bool(),
		paramOIDs: wire.ReadList(r, func() uint32 { return uint32(r.UintMax(math.MaxUint32)) }),
		params:    wire.ReadList(r, r.Datum),
		results:   wire.ReadList(r, func() int16 { return int16(r.UintMax(1)) }),
	}
}

// errorTexts returns the fields of an error that are texts.
func errorTexts(e *sqlerr.Error) []*string {
	return []*string{&e.Code, &e.Message, &e.Detail, &e.Hint, &e.Context, &e.Schema, &e.Table, &e.Column, &e.DataType, &e.Constraint}
}

// writeOutcome appends what a worker's statement has done. failure is nil if it has succeeded.
func (s *Session) writeOutcome(w *wire.Writer, p *portal, replies []byte, failure *sqlerr.Error, isLent bool) {
	s.runner.Sequences.Export(w)
	rows := &s.runner.Recorder.Rows
	_, changes := rows.Take()
	w.Int(rows.TakeExamined())
	wire.WriteList(w, changes, func(c op.TableChanges) {
		w.Uint(uint64(c.Table))
		w.Len(c.Inserted)
		w.Len(c.Updated)
		w.Len(c.Deleted)
	})
	w.Int(s.taggedRows)
	w.String(p.tag)
	w.Bytes(replies)
	if w.Bool(failure != nil); failure != nil {
		for _, text := range errorTexts(failure) {
			w.String(*text)
		}
		w.Int(int64(failure.Pos))
	} else if isLent {
		s.runner.Worker.WriteEffects(w)
	}
}

// readOutcome applies the result of writeOutcome to the origin, and returns the statement's replies and its error.
func (s *Session) readOutcome(r *wire.Reader, p *portal, isLent bool) (replies []byte, err error) {
	s.runner.Sequences.Import(r)
	rows := &s.runner.Recorder.Rows
	rows.AddRemote(r.Int())
	count := func() int { return int(r.UintMax(math.MaxInt)) }
	for range r.Len() {
		rows.AddChanges(op.TableChanges{Table: schema.TableID(r.Uint()), Inserted: count(), Updated: count(), Deleted: count()})
	}
	s.taggedRows, p.tag = r.Int(), r.String()
	s.runner.SendNotices() // those of the parser come first
	if replies = r.Bytes(); !r.Bool() {
		if p.done = true; isLent {
			err = s.runner.Forwarder.ReadEffects(r)
		}
		return replies, cmp.Or(err, r.Done())
	}
	failure := new(sqlerr.Error)
	for _, text := range errorTexts(failure) {
		*text = r.String()
	}
	failure.Pos = int(r.Int())
	return replies, failure
}
