package reuse

import (
	"encoding/binary"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

const (
	// maxBytes bounds the templates of a Cache.
	maxBytes = 1 << 20
	// maxText is the length of the longest text whose queries are reused.
	maxText = 16 << 10
	// maxCounted bounds Cache.counts.
	maxCounted = 256
	// minRepeats is how often a shape must come to get a template, which costs more than a plan.
	minRepeats = 3
)

// Query is a parsed statement for which Accepts holds. Its source is Text[Start:End], and the positions in Tree refer to Text.
// Cache.Plan changes Tree for a while, so no other goroutine may read it.
type Query struct {
	Tree       ast.Stmt
	Text       string
	Start, End int
}

// Accepts reports whether a statement is of a kind whose plans are reused.
func Accepts(stmt ast.Stmt) bool {
	switch s := stmt.(type) {
	case ast.Query, *ast.Update, *ast.Delete, *ast.Merge:
		return true
	case *ast.Insert: // a list of rows is quickly planned, and never comes twice
		_, isList := s.Source.(*ast.Values)
		return s.Source != nil && !isList
	}
	return false
}

// Cache holds templates. The zero value is empty. It belongs to one goroutine.
type Cache struct {
	templates map[string]*template // by shape.key
	bytes     int
	// counts says how often the shapes without a template have come, by the hashes of their keys.
	counts map[uint64]uint8
	shape  shape
}

// Bytes estimates the memory of the templates.
func (c *Cache) Bytes() int { return c.bytes }

// Clear forgets all templates.
func (c *Cache) Clear() {
	c.templates, c.bytes = nil, 0
	clear(c.counts)
}

// Sizes lets the caller remember the bytes of the syntax tree and of the plan for all queries of a
// template, because measuring them takes longer than filling the template. They are 0 at first.
type Sizes struct{ Tree, Plan int64 }

// Plan is planner.Plan. reused is nil unless it has spared the planning. o.Values is required.
// Until the next Clear, the options may differ only in Params, the time and the sizes of tables.
func (c *Cache) Plan(q Query, o planner.Options) (p *planner.Prepared, reused *Sizes, err error) {
	defer c.shape.release()
	s := &c.shape
	if !c.readShape(q, o) {
		p, err = planner.Plan(q.Tree, o)
		return p, nil, err
	}
	// Each round pins more literals, until a template fits or the shape is too rare.
	for isNew := false; ; {
		var t *template
		if t, isNew = c.templateOf(o, isNew); t == nil || t.isUnfit && len(t.pinned) == 0 {
			break
		}
		if t.isUnfit {
			s.pin(t.pinned)
			continue
		}
		filled := t.fill(s.literals, o.Values)
		if filled == nil {
			break
		}
		estimates := hashEstimates(filled.Plan, estimate.Source{Rows: o.Rows, Statistics: o.Statistics, Evaluate: o.Evaluate})
		isSame, isKnown := t.verdicts[estimates]
		if isSame {
			return filled, &t.sizes, nil
		}
		if !isKnown && p == nil {
			if p, err = planner.Plan(q.Tree, o); err != nil {
				return nil, nil, err
			}
		}
		if !isKnown && t.compare(filled, p, estimates) || len(s.literals) == 0 {
			break
		}
		// The planner has made use of some value, most likely an argument such as the unit of date_trunc.
		if arguments := s.argumentSlots(); len(arguments) > 0 {
			s.pin(arguments)
		} else {
			s.pin(slices.Clone(s.slots))
		}
	}
	if p == nil {
		p, err = planner.Plan(q.Tree, o)
	}
	return p, nil, err
}

// readShape makes c.shape that of q. It reports false if q is too large.
func (c *Cache) readShape(q Query, o planner.Options) bool {
	s := &c.shape
	if len(q.Text) > maxText || len(o.Params) > maxLiterals || !s.read(q) {
		return false
	}
	for _, t := range o.Params {
		s.key = binary.BigEndian.AppendUint32(s.key, t.OID())
	}
	s.key = append(s.key, byte(len(o.Params)))
	return true
}

// templateOf returns the template of c.shape. That is nil while the shape is rare, unless isUrgent is set:
// if a shape has just proved frequent, its pinned values are probably frequent too.
func (c *Cache) templateOf(o planner.Options, isUrgent bool) (_ *template, isNew bool) {
	s := &c.shape
	if t := c.templates[string(s.key)]; t != nil || !isUrgent && !c.isFrequent(xxhash.Sum64(s.key)) {
		return t, false
	}
	t := newTemplate(s, o)
	if o.Check != nil && o.Check() != nil {
		return nil, false // the failure says nothing about the shape
	}
	c.add(string(s.key), t)
	return t, true
}

// isFrequent counts a shape, and reports whether it deserves a template.
func (c *Cache) isFrequent(hash uint64) bool {
	if c.counts == nil || len(c.counts) == maxCounted {
		c.counts = map[uint64]uint8{}
	}
	if c.counts[hash]++; c.counts[hash] < minRepeats {
		return false
	}
	delete(c.counts, hash)
	return true
}

// add stores a template, and evicts random others to make room.
func (c *Cache) add(key string, t *template) {
	for other, old := range c.templates {
		if c.bytes+t.bytes <= maxBytes {
			break
		}
		delete(c.templates, other)
		c.bytes -= old.bytes
	}
	if c.templates == nil {
		c.templates = map[string]*template{}
	}
	c.templates[key] = t
	c.bytes += t.bytes
}
