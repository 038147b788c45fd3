package compute

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
)

// foldMax is the longest text that folding may put into a program, in bytes.
const foldMax = 64 << 10

// copies asks for the memory of a step that may copy its constant arguments to every
// row. What it copies of the others is no more than what there is.
func (e *runner) copies(s *step, args []*vector.Vector, rows vector.Rows) error {
	if s.outKind != vector.Bytes || s.alias {
		return nil
	}
	width := 0
	for _, a := range args {
		if a.Kind == vector.Bytes && a.Form == vector.Const {
			width += int(a.Spans[0].Len)
		}
	}
	t := &e.Text
	size := width * rows.Count()
	switch {
	case t.Made+size <= t.Limit:
		return nil
	case t.CanSplit:
		return kernel.ErrBatchTooLarge
	}
	return e.Charge(t.Held + size)
}

// began starts the run of a program. Arenas that a large value has left are given back.
func (p *Program) began(cut bool) {
	t := &p.env.Text
	t.Limit, t.Made, t.CanSplit = foldMax, 0, cut
	p.mapped = false
	if p.env.Q != nil {
		t.Limit = p.env.Q.TextBudget
	}
	if t.Held <= 2*t.Limit {
		return
	}
	for i := range p.regs {
		r := &p.regs[i]
		if r.built == nil {
			continue
		}
		if size := cap(r.own.Arena); size > t.Limit/4 {
			t.Held -= size
			r.own.Arena = nil
		}
	}
}

// ended charges what the program holds after a run.
func (p *Program) ended() error {
	t := &p.env.Text
	if t.Held <= kernel.MaxUncharged && !p.env.Charged() {
		return nil
	}
	err := p.env.Charge(t.Held)
	if err != nil && t.CanSplit {
		return kernel.ErrBatchTooLarge
	}
	return err
}

// Text returns how many bytes of text the program keeps for its next run.
func (p *Program) Text() int { return p.env.Text.Held }

// Apart reports whether the texts of one result of the last run do not overlap, unless
// the input's do, and no column of the input is two results.
func (p *Program) Apart() bool { return p.apart && !p.mapped }

// Release gives back what the program was charged, when it does not run again.
func (p *Program) Release() { p.env.Release() }

// wrote notes the text that a step has left in a register of its own.
func (e *runner) wrote(r *register, before int) error {
	t := &e.Text
	t.Made += len(r.own.Arena)
	t.Held += cap(r.own.Arena) - before
	if t.Made > t.Limit && t.CanSplit {
		return kernel.ErrBatchTooLarge
	}
	return nil
}

// TakesSingleRows reports whether Next evaluates one row at a time. It is false until a long program has run.
func (p *Program) TakesSingleRows() bool { return p.single }

// DeferErrors makes Next return the rows before a failing row, and the error only after them. It
// evaluates rows again to find that row, so it does nothing for a program with side effects.
func (p *Program) DeferErrors() { p.defersErrors = true }

// Feed hands b to the program, whose Next evaluates it. It must stay valid as long
// as rows of it are left.
func (p *Program) Feed(b *vector.Batch) { p.fed = b }

// Next evaluates the expressions on the next rows of the batch that was fed: on all that
// count, or on as many as make an acceptable amount of text. part is b, or has its
// columns and a selection; nil when no rows are left. Both results are valid until the
// next call. A program with side effects takes all rows at once, or one by one where
// currval has to see the nextval of its row, or a function what was done with the rows before.
func (p *Program) Next(q *op.Context) (part *vector.Batch, cols []*vector.Vector, err error) {
	b := p.fed
	if b == nil {
		return nil, nil, nil
	}
	n, err := p.some(q, b)
	if err != nil {
		return nil, nil, err
	}
	if n == b.Count() {
		p.fed = nil
		return b, p.results(), nil
	}
	sel := b.Rows().Selection()
	p.given = vector.Batch{Len: b.Len, Sel: sel[:n:n], Cols: b.Cols, Seq: b.Seq}
	p.left = vector.Batch{Len: b.Len, Sel: sel[n:], Cols: b.Cols, Seq: b.Seq}
	p.fed = &p.left
	return &p.given, p.results(), nil
}

// some runs the program on the first n rows of b that count.
func (p *Program) some(q *op.Context, b *vector.Batch) (n int, err error) {
	if err := p.ready(q); err != nil {
		return 0, err
	}
	if p.single {
		p.fit = 1
	}
	all := b.Count()
	for {
		part := b
		n = all
		if p.fit > 0 && p.fit < all {
			n = p.fit
			p.part = vector.Batch{Len: b.Len, Sel: b.Rows().Selection()[:n], Cols: b.Cols}
			part = &p.part
		}
		err = p.run(q, part, n > 1 && !p.effects)
		if err == kernel.ErrBatchTooLarge { //nolint:errorlint // never wrapped
			p.fit = max(1, n/4)
			continue
		}
		if err != nil && p.defersErrors && !p.effects && n > 1 {
			p.fit = n / 2
			continue
		}
		if p.fit > 0 && p.env.Text.Made <= p.env.Text.Limit/3 {
			if p.fit *= 2; p.fit >= vector.MaxRows {
				p.fit = 0
			}
		}
		return n, err
	}
}
