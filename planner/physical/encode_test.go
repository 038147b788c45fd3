package physical

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"os"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/partition"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// gen draws random plans: every kind of node and expression with every field
// set, nil and empty lists included.
type gen struct {
	t      *rapid.T
	tables []*schema.Table
}

func (g *gen) int(lo, hi int) int { return rapid.IntRange(lo, hi).Draw(g.t, "int") }
func (g *gen) bool() bool         { return rapid.Bool().Draw(g.t, "bool") }
func (g *gen) string() string     { return rapid.StringN(0, 5, -1).Draw(g.t, "string") }
func (g *gen) id() function.ID    { return function.ID(g.string()) }

func (g *gen) typ() types.Type {
	return types.Type{ID: types.ID(g.int(0, 20)) | types.ID(g.int(0, 1))<<8, Mod: rapid.Int32().Draw(g.t, "mod")}
}

// drawList draws nil, or up to three elements.
func drawList[T any](g *gen, each func() T) []T {
	n := g.int(-1, 3)
	if n < 0 {
		return nil
	}
	out := make([]T, n)
	for i := range out {
		out[i] = each()
	}
	return out
}

func (g *gen) fields() []Field {
	return drawList(g, func() Field { return Field{g.string(), g.typ()} })
}

func (g *gen) ints() []int { return drawList(g, func() int { return g.int(-1, 1000) }) }

func (g *gen) table() *schema.Table { return g.tables[g.int(0, len(g.tables)-1)] }

func (g *gen) datum() vector.Datum {
	switch g.int(0, 6) {
	case 0:
		return vector.NullDatum
	case 1:
		return vector.IntDatum(rapid.Int64().Draw(g.t, "i"))
	case 2:
		return vector.FloatDatum(rapid.Float64().Draw(g.t, "f"))
	case 3:
		return vector.WordDatum([2]uint64{rapid.Uint64().Draw(g.t, "hi"), rapid.Uint64().Draw(g.t, "lo")})
	case 4:
		return vector.StringDatum(g.string())
	}
	return vector.Datum{}
}

func (g *gen) exprs(depth int) []expr.Expr {
	return drawList(g, func() expr.Expr { return g.expr(depth) })
}

func (g *gen) keyConds() []KeyCond {
	return drawList(g, func() KeyCond {
		return KeyCond{Key: g.int(0, 31), Op: KeyOp(g.int(0, int(keyOpEnd)-1)), Values: g.exprs(1), Cond: g.int(-1, 9)}
	})
}

func (g *gen) optional(depth int) expr.Expr {
	if g.bool() {
		return nil
	}
	return g.expr(depth)
}

func (g *gen) expr(depth int) expr.Expr {
	last := 14
	if depth <= 0 {
		last = 3
	}
	sub := func() expr.Expr { return g.expr(depth - 1) }
	switch g.int(1, last) {
	case 1:
		return expr.Column{Index: g.int(0, 100), T: g.typ()}
	case 2:
		return expr.Const{Value: g.datum(), T: g.typ()}
	case 3:
		return expr.Param{N: g.int(1, 9), T: g.typ()}
	case 4:
		return expr.Call{Func: g.id(), Args: g.exprs(depth - 1), T: g.typ(), Pos: g.int(0, 50)}
	case 5:
		return expr.And{Args: g.exprs(depth - 1)}
	case 6:
		return expr.Or{Args: g.exprs(depth - 1)}
	case 7:
		return expr.Not{X: sub()}
	case 8:
		return expr.IsNull{X: sub(), Not: g.bool()}
	case 9:
		return expr.IsTruth{X: sub(), Want: g.bool(), Not: g.bool()}
	case 10:
		return expr.Distinct{L: sub(), R: sub(), Eq: g.id(), Not: g.bool()}
	case 11:
		return expr.In{X: sub(), List: g.exprs(depth - 1), Eq: g.id(), Not: g.bool()}
	case 12:
		return expr.Case{Whens: drawList(g, func() expr.When { return expr.When{Cond: sub(), Then: sub()} }), Else: sub(), T: g.typ()}
	case 13:
		return expr.Coalesce{Args: g.exprs(depth - 1), T: g.typ()}
	}
	return expr.Extreme{Max: g.bool(), Args: g.exprs(depth - 1), Less: g.id(), T: g.typ()}
}

func (g *gen) tableID() schema.TableID { return schema.TableID(g.int(0, 1<<31-1)) }

func (g *gen) path() Path {
	span := func() Span { return g.keyConds() }
	return Path{
		Guards: g.exprs(1), Bounds: drawList(g, func() KeyCond { return KeyCond{Op: KeyOp(g.int(0, 4)), Values: g.exprs(1)} }), Implied: g.ints(),
		Times: g.keyConds(), Lead: &KeyCond{Op: KeyIn, Values: g.exprs(1), IsFed: g.bool()}, Series: g.int(0, 9),
		Locators: &KeyCond{Op: KeyAny, Values: g.exprs(1), IsInexact: g.bool()}, KeySpans: drawList(g, span), Exact: g.bool(),
		Index: g.tableID(), IndexSpans: drawList(g, span), EntryConds: g.keyConds(), SkipLocked: g.bool(),
	}
}

func (g *gen) node(depth int) Node {
	kinds := []any{&Scan{}, &VirtualScan{}, &Input{}, &Values{}, &CreateTable{}, &Change{}, &Truncate{}}
	if depth > 0 {
		kinds = nodeKinds[:]
	}
	in := func() Node { return g.node(depth - 1) }
	switch rapid.SampledFrom(kinds).Draw(g.t, "kind").(type) {
	case *Scan:
		return &Scan{
			Table: g.table(), Alias: g.string(), Columns: g.ints(), FirstOf: []int{g.int(0, 9), 2}, FirstCount: g.int(0, 5), OnePerRun: g.bool(), Unread: g.ints(), Decimals: g.ints(),
			Runs: g.ints(), Filter: g.exprs(2), Coarse: g.exprs(1), BucketLimit: &BucketLimit{g.expr(1), g.int(0, 9)}, Path: g.path(), Out: g.fields(),
		}
	case *VirtualScan:
		return &VirtualScan{Namespace: g.string(), Name: g.string(), Alias: g.string(), Columns: g.ints(), Out: g.fields()}
	case *ArchiveScan:
		return &ArchiveScan{Table: g.table(), Folder: g.string(), Alias: g.string(), Columns: g.ints(), Bounds: g.path().Bounds, Out: g.fields()}
	case *Input:
		return &Input{Out: g.fields()}
	case *Values:
		return &Values{Rows: drawList(g, func() []expr.Expr { return g.exprs(1) }), Out: g.fields()}
	case *CreateTable:
		return &CreateTable{Table: g.table(), IfNotExists: g.bool()}
	case *Change:
		return &Change{
			Change: &schema.Change{At: int64(g.int(0, 9)), Tables: []*schema.Table{g.table()}, Drop: []schema.ObjectID{5}},
			Checks: drawList(g, func() RowCheck {
				return RowCheck{&Input{Out: g.fields()}, RowError{Code: g.string(), Column: g.string()}}
			}),
			Builds: drawList(g, func() NewIndex { return NewIndex{Name: g.string(), Derived: g.exprs(1)} }),
			Rewrites: drawList(g, func() Rewrite {
				return Rewrite{Input: &Input{Out: g.fields()}, Derived: g.exprs(1), Checks: []NewRowCheck{{g.expr(1), RowError{Message: g.string()}}}}
			}),
		}
	case *CreateTableAs:
		return &CreateTableAs{Input: in(), Table: g.table(), IfNotExists: g.bool(), NoData: g.bool()}
	case *Truncate:
		return &Truncate{Tables: drawList(g, g.table)}
	case *Filter:
		return &Filter{Input: in(), Conds: g.exprs(2)}
	case *Project:
		return &Project{Input: in(), Exprs: g.exprs(2), Out: g.fields()}
	case *Aggregate:
		return &Aggregate{Input: in(), Keys: g.exprs(1), Mode: AggMode(g.int(0, 2)), Out: g.fields(), Aggs: drawList(g, func() Agg {
			return Agg{Func: g.id(), Args: g.exprs(1), Distinct: g.bool(), Filter: g.optional(1), T: g.typ(), Direct: g.exprs(1), Order: drawList(g, func() SortKey { return SortKey{g.expr(1), g.bool(), g.bool()} })}
		})}
	case *Join:
		return &Join{Kind: JoinKind(g.int(0, 6)), Left: in(), Right: in(), LeftKeys: g.exprs(1), RightKeys: g.exprs(1), Residual: g.exprs(1), Merge: Merge(g.int(0, 2)), Asof: Asof(g.int(0, 4)), LeftTime: g.optional(1), RightTime: g.optional(1), Feed: &Feed{drawList(g, func() FedValue { return FedValue{g.int(1, 9), g.expr(1)} }), g.int(0, 9)}, Out: g.fields()}
	case *Sort:
		return &Sort{Input: in(), Limit: int64(g.int(-1, 100)), Count: g.optional(1), Offset: g.optional(1), Keys: drawList(g, func() SortKey { return SortKey{g.expr(1), g.bool(), g.bool()} })}
	case *Limit:
		return &Limit{Input: in(), Count: g.optional(1), Offset: g.optional(1)}
	case *Append:
		return &Append{All: drawList(g, in), Out: g.fields(), Order: drawList(g, func() SortKey { return SortKey{g.expr(1), g.bool(), g.bool()} })}
	case *Chunked:
		return &Chunked{Input: in(), Body: in(), Rows: g.int(0, 9), Groups: g.exprs(1)}
	case *Precompute:
		return &Precompute{Input: in(), Otherwise: in(), First: g.int(1, 9), Values: []expr.Expr{g.expr(1)}}
	case *Choose:
		return &Choose{Branches: []Node{in(), in()}, Probes: []Node{in()}, Most: g.int(0, 9), Otherwise: g.int(0, 1), Order: []SortKey{{Expr: g.expr(1), Desc: g.bool()}}}
	case *Chunk:
		return &Chunk{Out: g.fields()}
	case *Gather:
		return &Gather{Input: in()}
	case *Insert:
		return &Insert{Input: in(), Table: g.table(), Checks: drawList(g, func() Check { return Check{"k", g.bool(), g.bool(), g.expr(1), 7, schema.OnUpdate, g.bool()} }), Returning: g.exprs(1), Out: g.fields()}
	case *Conflict:
		return &Conflict{Input: in(), Table: g.table(), Arbiters: drawList(g, g.tableID), Update: g.bool(), Lock: ForUpdate, Old: g.ints(), Out: g.fields()}
	case *CreateIndex:
		return &CreateIndex{Table: g.table()}
	case *Upsert:
		return &Upsert{Input: in(), Table: g.table(), Checks: drawList(g, func() Check { return Check{"k", g.bool(), g.bool(), g.expr(1), 7, schema.OnUpdate, g.bool()} }), Returning: g.exprs(1), Out: g.fields()}
	case *Update:
		return &Update{Input: in(), Table: g.table(), Checks: drawList(g, func() Check { return Check{"k", g.bool(), g.bool(), g.expr(1), 7, schema.OnUpdate, g.bool()} }), Returning: g.exprs(1), Out: g.fields()}
	case *Delete:
		return &Delete{Input: in(), Table: g.table(), Returning: g.exprs(1), Out: g.fields()}
	case *Recursive:
		return &Recursive{ID: g.int(0, 9), Seed: in(), Step: in(), All: g.bool(), Out: g.fields()}
	case *WorkTable:
		return &WorkTable{ID: g.int(0, 9), Out: g.fields()}
	case *With:
		return &With{ID: g.int(0, 9), Name: "w", Query: in(), Input: in()}
	case *CTEScan:
		return &CTEScan{ID: g.int(0, 9), Name: "w", Alias: "x", Out: g.fields()}
	case *Apply:
		return &Apply{Kind: JoinKind(g.int(0, 6)), Left: in(), Right: in(), Params: g.ints(), First: g.int(1, 9), Residual: g.exprs(1), Memo: g.bool(), PerRange: g.bool(), RightOnly: g.bool(), IsLimited: g.bool(), Out: g.fields()}
	case *ProjectSet:
		return &ProjectSet{Input: in(), Outer: g.bool(), Ordinality: g.bool(), Out: g.fields(), Calls: drawList(g, func() SetCall {
			return SetCall{Func: g.id(), Args: g.exprs(1), Out: drawList(g, g.typ)}
		})}
	case *Fetch:
		return &Fetch{Input: in(), Table: g.table(), Alias: g.string(), Locator: g.int(0, 9), Columns: g.ints(), Out: g.fields()}
	case *Lock:
		return &Lock{Input: in(), Count: g.optional(1), Offset: g.optional(1), Rows: drawList(g, func() RowLock {
			return RowLock{g.table(), g.int(0, 9), LockStrength(g.int(0, 3)), LockWait(g.int(0, 2))}
		})}
	case *SingleRow:
		return &SingleRow{Input: in()}
	case *GapFill:
		return &GapFill{
			Input: in(), Time: g.int(0, 9), Keys: g.exprs(1), Bucket: g.expr(1), Step: g.expr(1), Start: g.expr(1), Finish: g.expr(1), Out: g.fields(),
			Present: g.optional(1),
			Fills: drawList(g, func() Fill {
				return Fill{g.bool(), g.expr(1), g.optional(1), g.optional(1), g.optional(1), g.optional(1), g.bool(), g.typ()}
			}),
		}
	case *Repartition:
		return &Repartition{Input: in(), Keys: g.exprs(1), Range: &SortKey{g.expr(1), g.bool(), g.bool()}, IsOrdered: g.bool()}
	case *Pieces:
		return &Pieces{Input: in(), Behind: 12, Ahead: 1, Edges: 2600, IsForced: g.bool()}
	case *AsofSearch:
		join := Join{Left: in(), Right: in(), Asof: Before, LeftTime: g.expr(1), RightTime: g.expr(1), Out: g.fields()}
		return &AsofSearch{Join: join, First: 3, Within: g.expr(1), IsLimited: g.bool()}
	case *Attempt:
		return &Attempt{Input: in(), Otherwise: in()}
	case *PieceResults:
		return &PieceResults{Input: in()}
	case *PartitionTop:
		return &PartitionTop{Input: in(), Partition: g.exprs(1), Order: SortKey{g.expr(1), g.bool(), g.bool()}, Count: g.expr(1), IsDense: g.bool()}
	case *Window:
		bound := func() FrameBound { return FrameBound{BoundKind(g.int(0, 4)), g.optional(1)} }
		return &Window{
			Input: in(), Partition: g.exprs(1), Out: g.fields(),
			Order: drawList(g, func() SortKey { return SortKey{g.expr(1), g.bool(), g.bool()} }),
			Calls: drawList(g, func() WindowCall {
				f := Frame{FrameMode(g.int(0, 2)), bound(), bound(), FrameExclude(g.int(0, 3))}
				return WindowCall{g.id(), g.exprs(1), g.optional(1), f, g.typ(), nil}
			}),
		}
	}
	return &DistinctOn{Input: in(), Keys: g.exprs(1)}
}

func testTables() []*schema.Table {
	return []*schema.Table{
		{
			ID: 7, Namespace: "public", Name: "cpu", Version: 3, Time: 0, Width: 900000000, Partitions: 1, Replicas: 3, Origin: 5,
			Columns: []schema.Column{
				{ID: 1, Name: "ts", Type: types.Of(types.Timestamptz), NotNull: true},
				{ID: 2, Name: "host", Type: types.VarcharN(3), Default: "'x'"},
			},
			Key: []int{0, 1}, KeyName: "cpu_pkey",
		},
		{ID: 8, Namespace: "public", Name: "k", Time: -1, Partitions: 8, Columns: []schema.Column{{ID: 1, Name: "a", Type: types.Of(types.Int4)}}},
	}
}

// Invariant 4 of the architecture: decode(encode(p)) = p, for random plans. Tables
// come back equal, and the same table as one pointer.
func TestEncodeRoundTrip(t *testing.T) {
	tables := testTables()
	rapid.Check(t, func(t *rapid.T) {
		g := &gen{t: t, tables: tables}
		n := g.node(3)
		back, err := Decode(Encode(n))
		if err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(n, back) {
			t.Fatalf("%#v\ncame back as\n%#v", n, back)
		}
	})
}

// A field that encode.go cannot code would come back zero whatever it was: for every
// kind of node and expression set each exported field to something and compare.
func TestEncodeKnowsEveryField(t *testing.T) {
	one := expr.Expr(expr.Column{Index: 1, T: types.Of(types.Int4)})
	bounds := partition.Bounds{
		Strategy: schema.ByHash, Types: []types.Type{expr.Bool}, Default: 4, Entries: []partition.Entry{{Low: "a", High: "b", Modulus: 3, Remainder: 2, Child: 1}},
	}
	tree := PartitionTree{testTables()[0], 1, []expr.Expr{one}, []KeyCond{{1, KeyIn, []expr.Expr{one}, 2, true, true}}, bounds, []PartitionTree{{Table: testTables()[1]}}}
	var fill func(v reflect.Value, zero bool)
	fill = func(v reflect.Value, zero bool) {
		for i := range v.NumField() {
			f := v.Field(i)
			switch x := f.Addr().Interface().(type) {
			case *Node:
				*x = &Input{Out: []Field{}}
			case *[]Node:
				*x = []Node{&Input{}, &Input{}, &Input{}, &Input{}} // an int may be a position among them
			case **schema.Table:
				*x = testTables()[0]
			case *[]*schema.Table:
				*x = testTables()
			case *[]RowCheck:
				*x = []RowCheck{{&Input{Out: []Field{}}, RowError{"c", "m", "s", "t", "a", "k", "h"}}}
			case *[]Rewrite:
				*x = []Rewrite{{0, &Input{Out: []Field{}}, []expr.Expr{one}, []NewRowCheck{{one, RowError{"c", "m", "s", "t", "a", "k", "h"}}}}}
			case **Triggers:
				*x = &Triggers{[]Trigger{{1, schema.OnUpdate, one}}, []expr.Expr{one}, true, true}
			case *[]TableTriggers:
				*x = []TableTriggers{{testTables()[0], &Triggers{List: []Trigger{{2, schema.OnTruncate, nil}}}}}
			case *[]NewIndex:
				*x = []NewIndex{{true, 0, "x", []expr.Expr{one}}}
			case *[]MissingValue:
				*x = []MissingValue{{0, 0, one}}
			case *[]Check:
				*x = []Check{{"c", true, true, one, 7, schema.OnUpdate, true}}
			case **PartitionTree:
				*x = &tree
			case **Routing:
				*x = &Routing{tree, []LeafWrite{{testTables()[1], []expr.Expr{one}, []Check{{Cond: one}}, &Triggers{Instead: true}, []schema.TableID{4}}}, true, true}
			case *[]IndexBuild:
				*x = []IndexBuild{{testTables()[0], []expr.Expr{one}}}
			case **schema.Change:
				*x = &schema.Change{At: 1, Tables: testTables(), Drop: []schema.ObjectID{3}}
			case *[]schema.TableID:
				*x = []schema.TableID{4}
			case *expr.Expr:
				*x = one
			case *[]expr.Expr:
				*x = []expr.Expr{one}
			case *[][]expr.Expr:
				*x = [][]expr.Expr{{one}}
			case *[]expr.When:
				*x = []expr.When{{Cond: one, Then: one}}
			case *[]Field:
				*x = []Field{{"a", types.VarcharN(4)}}
			case *[]int:
				*x = []int{5}
			case *[]Agg:
				*x = []Agg{{"sum(int4)", []expr.Expr{one}, true, one, types.Of(types.Int8), []SortKey{{one, true, true}}, []expr.Expr{one}, nil}}
			case *[]WindowCall:
				f := Frame{GroupsFrame, FrameBound{Following, one}, FrameBound{CurrentRow, one}, ExcludeTies}
				*x = []WindowCall{{"sum(int4)", []expr.Expr{one}, one, f, types.Of(types.Int8), nil}}
			case **BucketLimit:
				*x = &BucketLimit{one, 2}
			case **SeriesLimit:
				*x = &SeriesLimit{one, one, true, true}
			case **Sample:
				*x = &Sample{true, one, one}
			case **KeyCond:
				*x = &KeyCond{1, KeyIn, []expr.Expr{one}, 2, true, true}
			case *SortKey:
				*x = SortKey{one, true, true}
			case **SortKey:
				*x = &SortKey{one, true, true}
			case **Feed:
				*x = &Feed{[]FedValue{{1, one}}, 2}
			case *Path, *Join:
				fill(f, zero)
			case *[]Span:
				*x = []Span{{{1, KeyIn, []expr.Expr{one}, 2, true, true}}}
			case *ScanOrder:
				*x = ScanOrder{IndexOrder, true, true, 1, 2, 3}
			case *[]RowLock:
				*x = []RowLock{{testTables()[0], 2, Share, NoWait}}
			case *[]SetCall:
				*x = []SetCall{{"f(int4)", []expr.Expr{one}, []types.Type{types.Of(types.Int8)}}}
			case *[]KeyCond:
				*x = []KeyCond{{1, KeyIn, []expr.Expr{one}, 2, true, true}}
			case *[]Fill:
				*x = []Fill{{true, one, one, nil, nil, nil, true, types.Of(types.Int8)}}
			case *[]Inequality:
				*x = []Inequality{{one, KeyGreater, one}}
			case *[]SortKey:
				*x = []SortKey{{one, true, true}}
			case *types.Type:
				*x = types.VarcharN(5)
			case *vector.Datum:
				*x = vector.Datum{Null: true, I: 1, F: 2, W: [2]uint64{3, 4}, S: "5"}
			default:
				switch f.Kind() {
				case reflect.String:
					f.SetString("s")
				case reflect.Bool:
					f.SetBool(true)
				case reflect.Int, reflect.Int64:
					f.SetInt(3)
				case reflect.Uint32:
					f.SetUint(7)
				case reflect.Uint8:
					f.SetUint(1)
				default:
					t.Fatalf("field of type %v: teach the test", f.Type())
				}
			}
			require.False(t, f.IsZero() && zero)
		}
	}
	for _, kind := range nodeKinds {
		if kind == nil {
			continue
		}
		n, _ := reflect.TypeAssert[Node](reflect.New(reflect.TypeOf(kind).Elem()))
		fill(reflect.ValueOf(n).Elem(), true)
		back, err := Decode(Encode(n))
		require.NoError(t, err, "%T", n)
		require.Equal(t, n, back)
	}
	for _, kind := range exprKinds[1:] {
		v := reflect.New(reflect.TypeOf(kind)).Elem()
		fill(v, true)
		n := &Filter{Input: &Input{}, Conds: []expr.Expr{v.Interface().(expr.Expr)}}
		back, err := Decode(Encode(n))
		require.NoError(t, err, "%v", v.Type())
		require.Equal(t, n, back)
	}
}

// The bytes of one plan are fixed: a change here is a change of the protocol
// between nodes, and needs a new version.
func TestEncodeGolden(t *testing.T) {
	n := &Sort{
		Input: &Scan{
			Table: testTables()[1], Alias: "k", Columns: []int{0},
			Filter: []expr.Expr{expr.Call{
				Func: ">(int4,int4)", T: expr.Bool, Pos: 12,
				Args: []expr.Expr{expr.Column{Index: 0, T: types.Of(types.Int4)}, expr.Const{Value: vector.IntDatum(5), T: types.Of(types.Int4)}},
			}},
			Out: []Field{{"a", types.Of(types.Int4)}},
		},
		Keys: []SortKey{{Expr: expr.Column{Index: 0, T: types.Of(types.Int4)}, Desc: true}}, Limit: 10,
	}
	want, err := os.ReadFile("testdata/plan.hex")
	if os.Getenv("REWRITE") != "" {
		require.NoError(t, os.WriteFile("testdata/plan.hex", []byte(hex.EncodeToString(Encode(n))+"\n"), 0o644))
		return
	}
	require.NoError(t, err)
	require.Equal(t, strings.TrimSpace(string(want)), hex.EncodeToString(Encode(n)))
}

// The bytes follow from the types, so the types that travel in fragments are fixed too. To change one is to
// change the protocol between nodes.
func TestEncodeKeepsLayout(t *testing.T) {
	got := map[string]string{}
	var visit func(typ reflect.Type) (name string)
	visit = func(typ reflect.Type) string {
		for typ.Kind() == reflect.Pointer || typ.Kind() == reflect.Slice {
			typ = typ.Elem()
		}
		hasOwnCode := typ == reflect.TypeFor[schema.Table]() || typ == reflect.TypeFor[types.Type]() || typ == reflect.TypeFor[vector.Datum]()
		if typ.Kind() == reflect.Struct && !hasOwnCode {
			var names []string
			for f := range typ.Fields() {
				if f.Tag != `plan:"-"` {
					names = append(names, f.Name)
					visit(f.Type)
				}
			}
			got[typ.String()] = strings.Join(names, " ")
		}
		return typ.Name()
	}
	var kinds []string
	for _, kind := range []int{1, 3, 5, 6, 7, 8, 9, 10, 12, 22, 23, 41, 42} {
		kinds = append(kinds, visit(reflect.TypeOf(nodeKinds[kind])))
	}
	for _, kind := range exprKinds[1:] {
		kinds = append(kinds, visit(reflect.TypeOf(kind)))
	}
	visit(reflect.TypeFor[types.Label]())
	visit(reflect.TypeFor[types.Field]())
	require.Equal(t, "Scan Input Filter Project Aggregate Join Sort Limit Gather DistinctOn Window PartitionTop Pieces "+
		"Column Const Param Call And Or Not IsNull IsTruth Distinct In Case Coalesce Extreme", strings.Join(kinds, " "))
	require.Equal(t, map[string]string{
		"physical.Scan":         "Table Alias Columns Unread Decimals Runs Filter Path Coarse BucketLimit SeriesLimit FirstOf OnePerRun Sample Out",
		"physical.Path":         "Guards Bounds Implied Times Lead Series Locators KeySpans Exact Index IndexSpans IsForMoments IsProbe EntryConds SkipLocked LockStrength Order",
		"physical.KeyCond":      "Key Op Values Cond IsFed IsInexact",
		"physical.ScanOrder":    "By Desc NullsFirst Skip Groups Wanted",
		"physical.BucketLimit":  "Bucket Count",
		"physical.SeriesLimit":  "Count Offset Desc IsDistinct",
		"physical.Sample":       "System Percent Seed",
		"physical.Field":        "Name Type",
		"physical.Input":        "Out",
		"physical.Filter":       "Input Conds",
		"physical.Project":      "Input Exprs Out",
		"physical.Aggregate":    "Input Keys Aggs Mode Out",
		"physical.Agg":          "Func Args Distinct Filter T Order Direct",
		"physical.Join":         "Kind Only Left Right LeftKeys RightKeys Residual Inequalities Feed Merge Asof LeftTime RightTime Out",
		"physical.Inequality":   "Right Op Left",
		"physical.Feed":         "Values Most",
		"physical.FedValue":     "Param Value",
		"physical.Sort":         "Input Keys Limit Count Offset Presorted Slices",
		"physical.SortKey":      "Expr Desc NullsFirst",
		"physical.Limit":        "Input Count Offset Ties",
		"physical.Gather":       "Input",
		"physical.DistinctOn":   "Input Keys Sorted",
		"physical.Window":       "Input Partition Order Calls Out",
		"physical.WindowCall":   "Func Args Filter Frame T",
		"physical.Frame":        "Mode Start End Exclude",
		"physical.FrameBound":   "Kind Offset",
		"physical.PartitionTop": "Input Partition Order Count IsDense",
		"physical.Pieces":       "Input Behind Ahead Edges IsForced",
		"expr.Column":           "Index T",
		"expr.Const":            "Value T",
		"expr.Param":            "N T",
		"expr.Call":             "Func Args T Pos",
		"expr.And":              "Args",
		"expr.Or":               "Args",
		"expr.Not":              "X",
		"expr.IsNull":           "X Not",
		"expr.IsTruth":          "X Want Not",
		"expr.Distinct":         "L R Eq Not",
		"expr.In":               "X List Eq Not",
		"expr.Case":             "Whens Else T",
		"expr.When":             "Cond Then",
		"expr.Coalesce":         "Args T",
		"expr.Extreme":          "Max Args Less T",
		"types.Label":           "Number Name",
		"types.Field":           "Name Type",
	}, got)
}

// Nested lists that each claim nearly all of the input must not get that much memory each.
func TestDecodeBoundsMemory(t *testing.T) {
	const size = 1 << 16
	src := []byte{encodeVersion}
	appendKind := Encode(&Append{})[1]
	for range 200 {
		src = binary.AppendUvarint(append(src, appendKind), size)
	}
	src = append(src, make([]byte, size)...)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := Decode(src)
	runtime.ReadMemStats(&after)
	require.ErrorIs(t, err, ErrCorrupt)
	require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(256*size))
}

// Any bytes decode or are ErrCorrupt; what decodes encodes to an equal plan.
func FuzzDecode(f *testing.F) {
	f.Add(Encode(&Filter{Input: &Scan{Table: testTables()[0]}, Conds: []expr.Expr{expr.Not{X: expr.Const{T: expr.Bool}}}}))
	f.Add(Encode(&Append{All: []Node{&Values{Rows: [][]expr.Expr{{}}}, &Input{}}}))
	f.Fuzz(func(t *testing.T, src []byte) {
		n, err := Decode(src)
		if err != nil {
			if !errors.Is(err, ErrCorrupt) {
				t.Fatalf("not ErrCorrupt: %v", err)
			}
			return
		}
		if _, err := Decode(Encode(n)); err != nil {
			t.Fatal(err)
		}
	})
}

// Sessions share plans, so encoding one or visiting its expressions must only read it. The race detector checks that.
func TestEncodeOnlyReads(t *testing.T) {
	tables := testTables()
	rapid.Check(t, func(t *rapid.T) {
		n := (&gen{t: t, tables: tables}).node(3)
		var others sync.WaitGroup
		var theirs []byte
		others.Go(func() { theirs = Encode(n) })
		others.Go(func() { EachExpr(n, func(expr.Expr) {}) })
		own := Encode(n)
		others.Wait()
		require.Equal(t, own, theirs)
	})
}
