package compute

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
)

// finish gives every value a register and returns the program.
func (c *compiler) finish() (*Program, error) {
	p := &Program{columns: len(c.in), effects: c.effects, apart: c.apart(), outs: make([]int, len(c.outs)), outv: make([]*vector.Vector, len(c.outs))}
	p.single = c.draws && c.recalls || c.writes
	fixed := c.regs
	c.allocate()
	p.regs = make([]register, c.regs)
	written := make([]built, c.regs-fixed)
	for i := range written {
		p.regs[fixed+i].built = &written[i]
	}
	p.sets = make([]rowSet, c.sets)
	for _, v := range c.consts {
		if err := c.tick(); err != nil {
			return nil, err
		}
		p.regs[v.reg].cur = vector.ConstOf(v.kind, *v.konst, 1)
		p.consts = append(p.consts, v.reg)
	}
	p.steps = make([]step, len(c.steps))
	total := 0
	for _, st := range c.steps {
		total += len(st.args)
	}
	args, argv := make([]int, total), make([]*vector.Vector, total) // shared out among the steps
	for i, st := range c.steps {
		if err := c.tick(); err != nil {
			return nil, err
		}
		s := st.step
		n := len(st.args)
		s.args, s.argv, args, argv = args[:n:n], argv[:n:n], args[n:], argv[n:]
		for k, a := range st.args {
			s.args[k] = a.reg
		}
		if st.out != nil {
			s.out = st.out.reg
		}
		p.steps[i] = s
	}
	for i, v := range c.outs {
		p.outs[i] = v.reg
	}
	return p, nil
}

// apart reports whether the results of bytes are columns, each once, and what calls
// have written to memory of their own.
func (c *compiler) apart() bool {
	for i, v := range c.outs {
		switch {
		case v.kind != vector.Bytes || v.konst != nil:
		case slices.Contains(c.outs[:i], v), v.from != nil && (v.from.kind == stepMerge || v.from.shares):
			return false
		}
	}
	return true
}

// allocate is a linear scan: a register is free after the step that reads it
// last. A step never writes to a register that it reads, and what shares memory
// of its arguments keeps them as long as it is read itself.
func (c *compiler) allocate() {
	end := len(c.steps)
	for _, v := range c.outs {
		v.last = end
	}
	for i, st := range slices.Backward(c.steps) {
		last := i
		if st.shares && st.out != nil {
			last = max(i, st.out.last)
		}
		for _, a := range st.args {
			a.last = max(a.last, last)
		}
	}
	free := make(map[vector.Kind][]int)
	ends := make([][]*val, end+1) // values by their last step
	for i, st := range c.steps {
		v := st.out
		if v != nil {
			if n := len(free[v.kind]); n > 0 {
				v.reg = free[v.kind][n-1]
				free[v.kind] = free[v.kind][:n-1]
			} else {
				v.reg = c.regs
				c.regs++
			}
			if v.last < end {
				ends[max(v.last, i)] = append(ends[max(v.last, i)], v)
			}
		}
		for _, dead := range ends[i] {
			free[dead.kind] = append(free[dead.kind], dead.reg)
		}
	}
}
