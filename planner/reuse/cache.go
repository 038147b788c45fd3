package reuse

import (
	"encoding/binary"
	"reflect"

	"github.com/cespare/xxhash/v2"

	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/sql/ast"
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

// Query is a parsed query. Its source is Text[Start:End], and the positions in Tree refer to Text.
type Query struct {
	Tree       ast.Query
	Text       string
	Start, End int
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
	var filled *planner.Prepared
	t := c.templateOf(q, o)
	if t != nil && !t.isUnfit {
		filled = t.fill(c.shape.literals, o.Values)
	}
	if filled == nil {
		p, err = planner.Plan(q.Tree, o)
		return p, nil, err
	}
	estimates := hashEstimates(filled.Plan, estimate.Source{Rows: o.Rows, Statistics: o.Statistics, Evaluate: o.Evaluate})
	isSame, isKnown := t.verdicts[estimates]
	if isSame {
		return filled, &t.sizes, nil
	}
	if p, err = planner.Plan(q.Tree, o); err == nil && !isKnown {
		if len(t.verdicts) == maxVerdicts {
			clear(t.verdicts)
		}
		t.verdicts[estimates] = reflect.DeepEqual(filled, p) //nolint:govet // the only errors are notices, and a template has none
	}
	return p, nil, err
}

// templateOf reads the shape of q, and returns its template. That is nil while the shape is rare.
func (c *Cache) templateOf(q Query, o planner.Options) *template {
	s := &c.shape
	if len(q.Text) > maxText || len(o.Params) > maxLiterals || !s.read(q) {
		return nil
	}
	for _, t := range o.Params {
		s.key = binary.BigEndian.AppendUint32(s.key, t.OID())
	}
	s.key = append(s.key, byte(len(o.Params)))
	if t := c.templates[string(s.key)]; t != nil || !c.isFrequent(xxhash.Sum64(s.key)) {
		return t
	}
	t := newTemplate(s, o)
	if o.Check != nil && o.Check() != nil {
		return nil // the failure says nothing about the shape
	}
	c.add(string(s.key), t)
	return t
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
