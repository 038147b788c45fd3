package physical

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
)

// A plan travels between nodes of one version of the cluster's protocol:
//
//	version u8 | node
//
// The format follows from the Go types, so a new field needs no code here, but it changes the bytes;
// see TestEncodeKeepsLayout.
// A node is its kind as one byte, then its fields in the order of the struct; an
// expression likewise. Numbers are varints (signed ones zigzag), and a string has its
// length before it. A list has its length+1, or 0 for nil. A pointer is a boolean that says
// whether its target follows. A table is written where it is first named and after that called by
// its number, from 1 in the order of first use, and so is the definition of a
// user's type; behind a table come the types of its columns that have one. The
// transport has the checksum.
//
// Two tags of fields change that. `plan:"optional"` marks an expression that may be nil, and
// `plan:"-"` a field that is left out.
const encodeVersion = 8

// ErrCorrupt is wrapped by the errors of Decode.
var ErrCorrupt = errors.New("physical: malformed plan")

// maxDepth bounds the nesting that Decode follows. Each node, expression, list and definition counts.
const maxDepth = 20000

// Encode returns the bytes of a plan.
func Encode(n Node) []byte {
	c := &coder{buf: []byte{encodeVersion}}
	c.code(&n)
	return c.buf
}

// Decode returns the plan of bytes that Encode has made; any others give an
// error that wraps ErrCorrupt. Function ids are not checked: who compiles the
// plan looks them up.
func Decode(src []byte) (Node, error) {
	if len(src) == 0 || src[0] != encodeVersion {
		return nil, fmt.Errorf("%w: unknown version", ErrCorrupt)
	}
	c := &coder{buf: src[1:], reading: true, elements: uint64(len(src))}
	var n Node
	c.code(&n)
	if len(c.buf) > 0 {
		c.fail("%d bytes behind the end", len(c.buf))
	}
	if c.err != nil {
		return nil, c.err
	}
	return n, nil
}

// coder writes or reads: each method does for one kind of field what reading
// says, so that the two directions cannot differ. Writing must not store even the value
// that a field has already, because other sessions may be running the plan.
type coder struct {
	buf     []byte // written so far, or left to read
	reading bool
	err     error
	depth   int
	// elements is how many more elements the lists of the input can have.
	elements uint64
	// tables and defs are those that have been coded, in the order of their numbers.
	tables []*schema.Table
	defs   []*types.Def
}

func (c *coder) fail(format string, args ...any) {
	if c.err == nil {
		c.err = fmt.Errorf("%w: %s", ErrCorrupt, fmt.Sprintf(format, args...))
	}
	c.buf = nil
}

// uint writes x and returns it, or else returns the number that it reads. So do bool and string.
func (c *coder) uint(x uint64) uint64 {
	if !c.reading {
		c.buf = binary.AppendUvarint(c.buf, x)
		return x
	}
	x, n := binary.Uvarint(c.buf)
	if n <= 0 {
		c.fail("bad number")
		return 0
	}
	c.buf = c.buf[n:]
	return x
}

// upTo is uint for a number that must not exceed last.
func (c *coder) upTo(x, last uint64) uint64 {
	if x = c.uint(x); x > last && c.reading {
		c.fail("number %d out of range", x)
		return 0
	}
	return x
}

func (c *coder) int(x int64) int64 {
	u := c.uint(uint64(x<<1) ^ uint64(x>>63))
	return int64(u>>1) ^ -int64(u&1)
}

func (c *coder) bool(b bool) bool {
	var x uint64
	if b {
		x = 1
	}
	return c.upTo(x, 1) == 1
}

func (c *coder) string(s string) string {
	n := c.uint(uint64(len(s)))
	switch {
	case !c.reading:
		c.buf = append(c.buf, s...)
	case n > uint64(len(c.buf)):
		c.fail("string of %d bytes in %d", n, len(c.buf))
	default:
		s, c.buf = string(c.buf[:n]), c.buf[n:]
	}
	return s
}

// code codes the targets of some pointers.
func (c *coder) code(pointers ...any) {
	for _, p := range pointers {
		c.value(reflect.ValueOf(p).Elem(), false)
	}
}

// value codes any part of a plan. If the coder reads, v must be settable and zero.
func (c *coder) value(v reflect.Value, isOptional bool) {
	switch v.Kind() {
	case reflect.Bool:
		if b := c.bool(v.Bool()); c.reading {
			v.SetBool(b)
		}
	case reflect.String:
		if s := c.string(v.String()); c.reading {
			v.SetString(s)
		}
	case reflect.Int, reflect.Int32, reflect.Int64:
		if x := c.int(v.Int()); v.OverflowInt(x) {
			c.fail("number %d out of range", x)
		} else if c.reading {
			v.SetInt(x)
		}
	case reflect.Uint8, reflect.Uint16, reflect.Uint32:
		if x := c.upTo(v.Uint(), lastOf(v.Type())); c.reading {
			v.SetUint(x)
		}
	case reflect.Struct:
		c.fields(v)
	default:
		c.nested(v, isOptional)
	}
}

// nested codes the values through which a plan can nest without an end.
func (c *coder) nested(v reflect.Value, isOptional bool) {
	if c.depth == maxDepth {
		c.fail("nesting too deep")
	}
	if c.err != nil {
		return
	}
	c.depth++
	switch v.Kind() {
	case reflect.Slice:
		c.list(v)
	case reflect.Pointer:
		c.pointer(v)
	case reflect.Interface:
		c.variant(v, isOptional)
	default:
		panic("physical: cannot encode a " + v.Type().String())
	}
	c.depth--
}

// list codes a list that may be nil. Every element has at least one byte of its own. So all lists
// together, however they nest, cannot ask for more elements than the input has bytes.
func (c *coder) list(v reflect.Value) {
	var n uint64
	if !v.IsNil() {
		n = uint64(v.Len()) + 1
	}
	if n = c.upTo(n, c.elements+1); c.reading && n > 0 {
		c.elements -= n - 1
		v.Set(reflect.MakeSlice(v.Type(), int(n-1), int(n-1)))
	}
	for i := 0; i < v.Len() && c.err == nil; i++ {
		c.value(v.Index(i), false)
	}
}

func (c *coder) pointer(v reflect.Value) {
	switch p := v.Interface().(type) {
	case *schema.Table:
		set(c, v, numbered(c, &c.tables, p, false, c.table))
	case *types.Def:
		set(c, v, numbered(c, &c.defs, p, true, func(d *types.Def) {
			c.code(&d.OID, &d.ArrayOID, &d.Namespace, &d.Name, &d.Labels, &d.Fields)
		}))
	case *schema.Change:
		if c.reading {
			p = new(schema.Change)
		}
		record(c, p, schema.AppendChange, schema.DecodeChange)
		for _, t := range p.Tables {
			c.columnDefs(t)
		}
		set(c, v, p)
	default:
		if !c.bool(!v.IsNil()) {
			return
		}
		if c.reading {
			v.Set(reflect.New(v.Type().Elem()))
		}
		c.value(v.Elem(), false)
	}
}

// set stores a value that has been read.
func set[T any](c *coder, v reflect.Value, x T) {
	if c.reading {
		v.Set(reflect.ValueOf(x))
	}
}

// variant codes a node or an expression: its position in the list of such kinds, and then its fields.
func (c *coder) variant(v reflect.Value, isOptional bool) {
	kinds := exprKinds[:]
	if v.Type() == reflect.TypeFor[Node]() {
		kinds = nodeKinds[:]
	}
	var kind int
	if !v.IsNil() {
		t := v.Elem().Type()
		if kind = slices.IndexFunc(kinds, func(empty any) bool { return reflect.TypeOf(empty) == t }); kind < 0 {
			panic("physical: no kind for " + t.String())
		}
	}
	switch t := reflect.TypeOf(kinds[c.upTo(uint64(kind), uint64(len(kinds)-1))]); {
	case t == nil:
		if !isOptional {
			c.fail("missing %s", v.Type())
		}
	case !c.reading:
		c.fields(reflect.Indirect(v.Elem()))
	case t.Kind() == reflect.Pointer: // a node
		v.Set(reflect.New(t.Elem()))
		c.fields(v.Elem().Elem())
	default: // an expression, which cannot be changed once it is in the interface
		e := reflect.New(t).Elem()
		c.fields(e)
		v.Set(e)
	}
}

// fields codes a struct.
func (c *coder) fields(v reflect.Value) {
	switch v.Type() {
	case reflect.TypeFor[types.Type]():
		t, _ := reflect.TypeAssert[types.Type](v)
		set(c, v, c.typ(t))
	case reflect.TypeFor[vector.Datum]():
		d, _ := reflect.TypeAssert[vector.Datum](v)
		set(c, v, c.datum(d))
	case reflect.TypeFor[Scan]():
		n, _ := reflect.TypeAssert[Scan](v)
		set(c, v, c.scan(n))
	case reflect.TypeFor[Choose]():
		// Choose.Fields needs a branch, and callers ask for those before they can check anything else.
		if c.eachField(v); v.FieldByName("Branches").Len() == 0 {
			c.fail("a choice lacks a branch")
		}
	default:
		c.eachField(v)
	}
}

func (c *coder) eachField(v reflect.Value) {
	for i := range v.NumField() {
		if tag := v.Type().Field(i).Tag; tag != `plan:"-"` {
			c.value(v.Field(i), tag == `plan:"optional"`)
		}
	}
}

// scan codes a FirstCount as a negative element at the end of FirstOf, so that other scans keep the bytes that the
// previous release reads.
func (c *coder) scan(n Scan) Scan {
	if n.FirstCount > 0 {
		n.FirstOf = append(slices.Clip(n.FirstOf), -n.FirstCount)
	}
	c.eachField(reflect.ValueOf(&n).Elem())
	if last := len(n.FirstOf) - 1; last > 0 && n.FirstOf[last] < 0 {
		n.FirstOf, n.FirstCount = n.FirstOf[:last], -n.FirstOf[last]
	}
	return n
}

// typ leaves out the domain, which no operator needs.
func (c *coder) typ(t types.Type) types.Type {
	if c.code(&t.ID, &t.Mod); c.reading && !t.ID.Valid() {
		c.fail("type %d", t.ID)
	}
	if t.ID.HasDef() {
		c.code(&t.Def)
	}
	return t
}

// datum codes a mask of the fields that are not zero, and then those. Most datums have one.
func (c *coder) datum(d vector.Datum) vector.Datum {
	var mask uint64
	for i, isSet := range []bool{d.Null, d.I != 0, math.Float64bits(d.F) != 0, d.W != [2]uint64{}, d.S != ""} {
		if isSet {
			mask |= 1 << i
		}
	}
	mask = c.upTo(mask, 31)
	d.Null = mask&1 != 0
	if mask&2 != 0 {
		d.I = c.int(d.I)
	}
	if mask&4 != 0 {
		d.F = math.Float64frombits(c.uint(math.Float64bits(d.F)))
	}
	if mask&8 != 0 {
		d.W = [2]uint64{c.uint(d.W[0]), c.uint(d.W[1])}
	}
	if mask&16 != 0 {
		d.S = c.string(d.S)
	}
	return d
}

// numbered codes the number of p, which is 0 for nil. It calls define where a number first occurs.
func numbered[T any](c *coder, known *[]*T, p *T, isOptional bool, define func(*T)) *T {
	next := uint64(len(*known)) + 1
	var n uint64
	if p != nil {
		n = cmp.Or(uint64(slices.Index(*known, p)+1), next)
	}
	switch n = c.upTo(n, next); n {
	case 0:
		if !isOptional {
			c.fail("missing %T", p)
		}
		return nil
	case next:
		if c.reading {
			p = new(T)
		}
		*known = append(*known, p)
		define(p)
	}
	return (*known)[n-1]
}

// record codes a descriptor in the form in which it is stored.
func record[T any](c *coder, p *T, encode func([]byte, *T) []byte, decode func([]byte) (*T, error)) {
	if !c.reading {
		c.string(string(encode(nil, p)))
	} else if decoded, err := decode([]byte(c.string(""))); err != nil {
		c.fail("%v", err)
	} else {
		*p = *decoded
	}
}

func (c *coder) table(t *schema.Table) {
	record(c, t, schema.AppendTable, schema.DecodeTable)
	c.columnDefs(t)
}

// columnDefs codes what a descriptor leaves out: the definitions of the columns' types.
func (c *coder) columnDefs(t *schema.Table) {
	for i := range t.Columns {
		if ty := &t.Columns[i].Type; ty.ID.HasDef() {
			c.code(&ty.Def)
		}
	}
}

// The kinds of nodes and expressions. Their positions are encoded, so append only. nil keeps a position free.
var (
	nodeKinds = [...]any{
		nil, &Scan{}, &VirtualScan{}, &Input{}, &Values{}, &Filter{}, &Project{}, &Aggregate{}, &Join{}, &Sort{},
		&Limit{}, &Append{}, &Gather{}, &Insert{}, &Update{}, &Delete{}, &CreateTable{}, &Change{}, nil, &Truncate{},
		&ProjectSet{}, &SingleRow{}, &DistinctOn{}, &Window{}, &Conflict{}, &Upsert{}, &CreateIndex{}, &GapFill{}, &Apply{}, &Recursive{},
		&WorkTable{}, &With{}, &CTEScan{}, &CreateTableAs{}, &Lock{}, &Fetch{}, &Chunked{}, &Chunk{}, &Choose{}, &Precompute{},
		&Repartition{}, &PartitionTop{}, &Pieces{}, &PieceResults{}, &ArchiveScan{}, &AsofSearch{}, &Attempt{},
	}
	exprKinds = [...]any{
		nil,
		expr.Column{},
		expr.Const{},
		expr.Param{},
		expr.Call{},
		expr.And{},
		expr.Or{},
		expr.Not{},
		expr.IsNull{},
		expr.IsTruth{},
		expr.Distinct{},
		expr.In{},
		expr.Case{},
		expr.Coalesce{},
		expr.Extreme{},
	}
)

// lastValues has the greatest value of each enumeration.
var lastValues = map[reflect.Type]uint64{
	reflect.TypeFor[AggMode]():         uint64(Final),
	reflect.TypeFor[JoinKind]():        uint64(AntiNull),
	reflect.TypeFor[RightRows]():       uint64(Unmatched),
	reflect.TypeFor[Merge]():           uint64(MergeDescending),
	reflect.TypeFor[Asof]():            uint64(After),
	reflect.TypeFor[KeyOp]():           uint64(keyOpEnd - 1),
	reflect.TypeFor[OrderBy]():         uint64(IndexOrder),
	reflect.TypeFor[LockStrength]():    uint64(ForUpdate),
	reflect.TypeFor[LockWait]():        uint64(NoWait),
	reflect.TypeFor[FrameMode]():       uint64(GroupsFrame),
	reflect.TypeFor[BoundKind]():       uint64(UnboundedFollowing),
	reflect.TypeFor[FrameExclude]():    uint64(ExcludeTies),
	reflect.TypeFor[schema.Strategy](): uint64(schema.ByHash),
}

// lastOf returns the greatest valid value of an unsigned type.
func lastOf(t reflect.Type) uint64 {
	if last, ok := lastValues[t]; ok {
		return last
	}
	return 1<<t.Bits() - 1
}
