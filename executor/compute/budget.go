package compute

import (
	"errors"
	"math"

	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// textMax is PostgreSQL's limit of one value, in bytes.
const textMax = 1<<30 - 1

// foldMax is the longest text that folding may put into a program, in bytes.
const foldMax = 64 << 10

// textFree is the text that a program keeps without being charged, in bytes.
const textFree = 256 << 10

// errCut is what a step returns when its rows make more text than the budget of a
// batch: the program takes fewer rows at a time. A client never sees it.
var errCut = errors.New("compute: more text than one batch may have")

// text is what a program knows of the text that its steps make.
type text struct {
	budget int  // bytes that the rows of one run should make at most
	made   int  // bytes that the steps of the running run have made
	held   int  // capacity of the arenas of all registers, bytes
	most   int  // how long the arena of the running step may become without asking; a value above textMax always asks
	cut    bool // the run may be done again with fewer rows
}

// room is called before a value of n bytes is appended to out.Arena, by kernels whose results
// may be much longer than their arguments. Errors: 54000 for a value above
// PostgreSQL's limit, 53200 when the statement has no memory for it.
func (e *Env) room(out *vector.Vector, n int) error {
	if len(out.Arena)+n <= e.text.most {
		return nil
	}
	return e.grow(out, n)
}

func (e *Env) grow(out *vector.Vector, n int) error {
	if err := e.ask(n, len(out.Arena)+n); err != nil {
		return err
	}
	return e.reserve(out, n)
}

// fits is room after the value has been appended, from at on: for results that are
// as long as their arguments.
func (e *Env) fits(out *vector.Vector, at int) error {
	if len(out.Arena) <= e.text.most {
		return nil
	}
	// What append has taken is all charged: the next values ask when it takes more.
	return e.ask(len(out.Arena)-at, max(len(out.Arena), min(cap(out.Arena), at+textMax)))
}

// ask asks for an arena of size bytes that ends in a value of n bytes.
func (e *Env) ask(n, size int) error {
	t := &e.text
	switch {
	case n > textMax:
		return tooLarge()
	case t.cut, e.Q == nil:
		return errCut
	case size > math.MaxUint32:
		return sqlerr.New(sqlerr.OutOfMemory, "out of memory").WithDetail("The text of one batch of rows exceeds 4 GB.")
	}
	if err := e.charge(t.held + size); err != nil {
		return err
	}
	t.most = size
	return nil
}

// copies asks for the memory of a step that may copy its constant arguments to every
// row. What it copies of the others is no more than what there is.
func (e *Env) copies(s *step, args []*vector.Vector, rows vector.Rows) error {
	if s.outKind != vector.Bytes || s.alias {
		return nil
	}
	width := 0
	for _, a := range args {
		if a.Kind == vector.Bytes && a.Form == vector.Const {
			width += int(a.Spans[0].Len)
		}
	}
	t := &e.text
	size := width * rows.Count()
	switch {
	case t.made+size <= t.budget:
		return nil
	case t.cut:
		return errCut
	}
	return e.charge(t.held + size)
}

// charge takes n bytes in all for the program from the statement's memory. Folding, which
// has none, may hold textFree.
func (e *Env) charge(n int) error {
	if n <= textFree {
		n = 0
	}
	if n > 0 && e.Q == nil {
		return errCut
	}
	if e.account == nil {
		if n == 0 {
			return nil
		}
		e.account = e.Q.Text.Child("expression")
	}
	return e.account.Set(int64(n))
}

// began starts the run of a program. Arenas that a large value has left are given back.
func (p *Program) began(cut bool) {
	t := &p.env.text
	t.budget, t.made, t.cut = foldMax, 0, cut
	p.mapped = false
	if p.env.Q != nil {
		t.budget = p.env.Q.TextBudget
	}
	if t.held <= 2*t.budget {
		return
	}
	for i := range p.regs {
		r := &p.regs[i]
		if r.built == nil {
			continue
		}
		if size := cap(r.own.Arena); size > t.budget/4 {
			t.held -= size
			r.own.Arena = nil
		}
	}
}

// ended charges what the program holds after a run.
func (p *Program) ended() error {
	t := &p.env.text
	if t.held <= textFree && p.env.account == nil {
		return nil
	}
	err := p.env.charge(t.held)
	if err != nil && t.cut {
		return errCut
	}
	return err
}

// Text returns how many bytes of text the program keeps for its next run.
func (p *Program) Text() int { return p.env.text.held }

// Apart reports whether the texts of one result of the last run do not overlap, unless
// the input's do, and no column of the input is two results.
func (p *Program) Apart() bool { return p.apart && !p.mapped }

// release gives back what the program was charged, when it does not run again.
func (p *Program) release() {
	if p.env.account != nil {
		p.env.account.Close()
	}
}

// wrote notes the text that a step has left in a register of its own.
func (e *Env) wrote(r *register, before int) error {
	t := &e.text
	t.made += len(r.own.Arena)
	t.held += cap(r.own.Arena) - before
	if t.made > t.budget && t.cut {
		return errCut
	}
	return nil
}

// Feed hands b to the program, whose Next evaluates it. It must stay valid as long
// as rows of it are left.
func (p *Program) Feed(b *vector.Batch) { p.fed = b }

// Next evaluates the expressions on the next rows of the batch that was fed: on all that
// count, or on as many as make an acceptable amount of text. part is b, or has its
// columns and a selection; nil when no rows are left. Both results are valid until the
// next call. A program with side effects takes all rows at once, or one by one where
// currval has to see the nextval of its row.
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
		if err == errCut { //nolint:errorlint // never wrapped
			p.fit = max(1, n/4)
			continue
		}
		if p.fit > 0 && p.env.text.made <= p.env.text.budget/3 {
			if p.fit *= 2; p.fit >= vector.MaxRows {
				p.fit = 0
			}
		}
		return n, err
	}
}
