package join

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/kv/column/vector"
)

// This file lets a prepared statement reuse the operators of a small join from one run to the next.

// Reusable reports whether both sides are reusable and the last run has left little memory. If the Build is
// shared, its owner must have closed it.
func (j *Join) Reusable() bool {
	return (j.isBuildKept() || j.build.reusable && op.CanReuse(j.build.input)) && cap(j.lefts) <= 2*op.ReusedRows &&
		keepsLittleText(j.keys) && keepsLittleText(j.residual) && op.CanReuse(j.left)
}

// Reusable reports whether the left side is reusable and the last run has left little memory.
func (a *Apply) Reusable() bool {
	return !a.readsVirtual && a.out.Bytes()+a.kept.Bytes() <= op.ReusedRowBytes && cap(a.reps) <= 2*op.ReusedRows &&
		keepsLittleText(a.residual) && op.CanReuse(a.left)
}

// rewind forgets the last run, and the references to the text of its rows.
func (a *Apply) rewind() {
	a.batch, a.sel, a.sent, a.known = nil, nil, 0, nil
	a.window.Release()
	a.cut.Release()
	clear(a.row)
	clear(a.pair[:cap(a.pair)])
	if !op.CanReuse(a.idle) {
		a.idle = nil
	}
	a.out.Reset()
	a.kept.Reset()
}

func keepsLittleText(p *compute.Program) bool { return p == nil || p.Text() <= op.ReusedBytes }

// rewind forgets the last run. It also drops the references to the text of the inputs.
func (j *Join) rewind() {
	j.table, j.batch, j.sel, j.equal, j.seenRight = nil, nil, nil, nil, nil
	j.ended, j.tail, j.ends, j.paired = false, 0, nil, 0
	j.narrow = vector.Batch{}
	j.ownTable.Release()
	j.dense.Release()
	for _, part := range j.pairs.parts {
		if part != nil {
			part.Release()
		}
	}
	clear(j.pairs.cols)
}

// rewind prepares the Build to be opened again, if it is a plain hash table or list of few rows. It reports
// whether it is.
func (b *Build) rewind() bool {
	b.reusable = b.rows != nil && b.err == nil && b.parts == nil && b.times == nil && b.wild == nil && b.ranges == nil &&
		b.rows.Len() <= op.ReusedRows && b.rows.Bytes() <= op.ReusedRowBytes && keepsLittleText(b.keys) && keepsLittleText(b.feeder.values)
	if b.reusable {
		b.rows.Reset()
		if b.numbers, b.starts, b.list = nil, nil, nil; b.keys != nil {
			b.table.Reset()
		}
	}
	return b.reusable
}
