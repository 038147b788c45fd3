package physical

import (
	"reflect"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/expr"
)

// Kinds of nodes in encoded plans: append only.
const (
	kindScan byte = iota + 1
	kindVirtualScan
	kindInput
	kindValues
	kindFilter
	kindProject
	kindAggregate
	kindJoin
	kindSort
	kindLimit
	kindAppend
	kindGather
	kindInsert
	kindUpdate
	kindDelete
	kindCreateTable
	kindChange
	kindReserved // keeps the numbers that earlier releases use
	kindTruncate
	kindProjectSet
	kindSingleRow
	kindDistinctOn
	kindWindow
	kindConflict
	kindUpsert
	kindCreateIndex
	kindGapFill
	kindApply
	kindRecursive
	kindWorkTable
	kindWith
	kindCTEScan
	kindCreateTableAs
	kindLock
	kindFetch
	kindChunked
	kindChunk
	kindChoose
	kindPrecompute
	kindRepartition
	kindPartitionTop
	kindPieces
	kindPieceResults
	kindArchiveScan
	kindAsofSearch
	kindAttempt
	kindEnd
)

// emptyNodes has a node of each kind.
var emptyNodes = [kindEnd]Node{
	kindScan: &Scan{}, kindVirtualScan: &VirtualScan{}, kindArchiveScan: &ArchiveScan{}, kindInput: &Input{}, kindValues: &Values{},
	kindFilter: &Filter{}, kindProject: &Project{}, kindAggregate: &Aggregate{}, kindJoin: &Join{},
	kindSort: &Sort{}, kindLimit: &Limit{}, kindAppend: &Append{}, kindGather: &Gather{},
	kindInsert: &Insert{}, kindUpdate: &Update{}, kindDelete: &Delete{}, kindCreateTable: &CreateTable{},
	kindCreateTableAs: &CreateTableAs{}, kindTruncate: &Truncate{}, kindProjectSet: &ProjectSet{}, kindSingleRow: &SingleRow{},
	kindDistinctOn: &DistinctOn{}, kindFetch: &Fetch{}, kindChunked: &Chunked{}, kindChoose: &Choose{},
	kindChunk: &Chunk{}, kindLock: &Lock{}, kindApply: &Apply{}, kindRecursive: &Recursive{},
	kindWorkTable: &WorkTable{}, kindWith: &With{}, kindCTEScan: &CTEScan{}, kindWindow: &Window{},
	kindGapFill: &GapFill{}, kindChange: &Change{}, kindConflict: &Conflict{}, kindUpsert: &Upsert{},
	kindCreateIndex: &CreateIndex{}, kindPrecompute: &Precompute{}, kindRepartition: &Repartition{}, kindPartitionTop: &PartitionTop{},
	kindPieces: &Pieces{}, kindPieceResults: &PieceResults{}, kindAsofSearch: &AsofSearch{}, kindAttempt: &Attempt{},
}

// newNode returns an empty node of a kind, nil for none.
func newNode(kind byte) (n Node) {
	if empty := emptyNodes[kind]; empty != nil {
		n, _ = reflect.TypeAssert[Node](reflect.New(reflect.TypeOf(empty).Elem()))
	}
	return n
}

// kindOf returns the position of v's type in a table of kinds.
func kindOf[T any](kinds []T, v T) byte {
	kind := slices.IndexFunc(kinds, func(empty T) bool { return reflect.TypeOf(empty) == reflect.TypeOf(v) })
	if kind < 0 {
		panic("physical: no kind for " + reflect.TypeOf(v).String())
	}
	return byte(kind)
}

func (c *coder) node(v *Node) {
	if !c.enter() {
		return
	}
	defer func() { c.depth-- }()
	var kind byte
	if !c.reading {
		kind = kindOf(emptyNodes[:], *v)
	}
	enum(c, &kind, kindEnd)
	if c.err != nil {
		return
	}
	if c.reading {
		if *v = newNode(kind); *v == nil {
			c.fail("node of kind %d", kind)
			return
		}
	}
	switch n := (*v).(type) {
	case *Scan:
		c.table(&n.Table)
		c.string(&n.Alias)
		c.ints(&n.Columns)
		c.ints(&n.Unread)
		c.ints(&n.Decimals)
		c.ints(&n.Runs)
		c.exprs(&n.Filter)
		c.path(&n.Path)
		c.exprs(&n.Coarse)
		maybe(c, &n.BucketLimit, func(l *BucketLimit) {
			c.expr(&l.Bucket)
			small(c, &l.Count)
		})
		maybe(c, &n.SeriesLimit, func(l *SeriesLimit) {
			c.expr(&l.Count)
			c.optional(&l.Offset)
			c.bool(&l.Desc)
			c.bool(&l.IsDistinct)
		})
		c.firstOf(n)
		c.bool(&n.OnePerRun)
		maybe(c, &n.Sample, c.sample)
		c.fields(&n.Out)
	case *ArchiveScan:
		c.table(&n.Table)
		c.string(&n.Folder)
		c.string(&n.Alias)
		c.ints(&n.Columns)
		list(c, &n.Bounds, c.keyCond)
		c.fields(&n.Out)
	case *VirtualScan:
		c.string(&n.Namespace)
		c.string(&n.Name)
		c.string(&n.Alias)
		c.ints(&n.Columns)
		c.fields(&n.Out)
	case *Input:
		c.fields(&n.Out)
	case *Values:
		list(c, &n.Rows, func(r *[]expr.Expr) { c.exprs(r) })
		c.fields(&n.Out)
	case *Filter:
		c.node(&n.Input)
		c.exprs(&n.Conds)
	case *Project:
		c.node(&n.Input)
		c.exprs(&n.Exprs)
		c.fields(&n.Out)
	case *Aggregate:
		c.node(&n.Input)
		c.exprs(&n.Keys)
		list(c, &n.Aggs, func(a *Agg) {
			c.id(&a.Func)
			c.exprs(&a.Args)
			c.bool(&a.Distinct)
			c.optional(&a.Filter)
			c.typ(&a.T)
			c.sortKeys(&a.Order)
			c.exprs(&a.Direct)
		})
		enum(c, &n.Mode, Final+1)
		c.fields(&n.Out)
	case *Join:
		enum(c, &n.Kind, AntiNull+1)
		enum(c, &n.Only, Unmatched+1)
		c.node(&n.Left)
		c.node(&n.Right)
		c.exprs(&n.LeftKeys)
		c.exprs(&n.RightKeys)
		c.exprs(&n.Residual)
		list(c, &n.Inequalities, func(x *Inequality) {
			c.expr(&x.Right)
			enum(c, &x.Op, KeyGreater+1)
			c.expr(&x.Left)
		})
		maybe(c, &n.Feed, c.feed)
		enum(c, &n.Merge, MergeDescending+1)
		enum(c, &n.Asof, After+1)
		c.optional(&n.LeftTime)
		c.optional(&n.RightTime)
		c.fields(&n.Out)
	case *Sort:
		c.node(&n.Input)
		c.sortKeys(&n.Keys)
		c.int64(&n.Limit)
		c.optional(&n.Count)
		c.optional(&n.Offset)
		small(c, &n.Presorted)
		c.bool(&n.Slices)
	case *Limit:
		c.node(&n.Input)
		c.optional(&n.Count)
		c.optional(&n.Offset)
		c.exprs(&n.Ties)
	case *Append:
		list(c, &n.All, func(x *Node) { c.node(x) })
		c.fields(&n.Out)
		maybe(c, &n.Pruning, c.partitionTree)
		c.sortKeys(&n.Order)
	case *Chunked:
		c.node(&n.Input)
		c.node(&n.Body)
		small(c, &n.Rows)
		c.exprs(&n.Groups)
	case *Choose:
		c.choose(n)
	case *Chunk:
		c.fields(&n.Out)
	case *Gather:
		c.node(&n.Input)
	case *Insert:
		c.routing(&n.Routing)
		c.triggers(&n.Triggers)
		c.node(&n.Input)
		c.table(&n.Table)
		c.exprs(&n.Derived)
		c.checks(&n.Checks)
		c.exprs(&n.Returning)
		c.fields(&n.Out)
	case *Conflict:
		c.routing(&n.Routing)
		c.triggers(&n.Triggers)
		c.node(&n.Input)
		c.table(&n.Table)
		c.exprs(&n.Derived)
		c.checks(&n.Checks)
		list(c, &n.Arbiters, c.tableID)
		c.bool(&n.Update)
		enum(c, &n.Lock, ForUpdate+1)
		c.ints(&n.Old)
		c.fields(&n.Out)
	case *CreateIndex:
		c.table(&n.Table)
		c.exprs(&n.Derived)
		list(c, &n.Partitions, func(b *IndexBuild) {
			c.table(&b.Table)
			c.exprs(&b.Derived)
		})
	case *Upsert:
		c.routing(&n.Routing)
		c.triggers(&n.Triggers)
		c.node(&n.Input)
		c.table(&n.Table)
		c.bool(&n.Merge)
		c.exprs(&n.Derived)
		c.checks(&n.Checks)
		c.exprs(&n.Returning)
		c.fields(&n.Out)
	case *Update:
		c.routing(&n.Routing)
		c.triggers(&n.Triggers)
		c.node(&n.Input)
		c.ints(&n.Old)
		c.table(&n.Table)
		c.exprs(&n.Derived)
		c.checks(&n.Checks)
		c.exprs(&n.Returning)
		c.fields(&n.Out)
		if n.Table != nil && len(n.Table.ForeignKeys) > 0 { // earlier releases are sent no such update, and read all others
			c.bool(&n.KeepsReferences)
		}
	case *Fetch:
		c.node(&n.Input)
		c.table(&n.Table)
		c.string(&n.Alias)
		small(c, &n.Locator)
		c.ints(&n.Columns)
		c.fields(&n.Out)
	case *Delete:
		c.routing(&n.Routing)
		c.triggers(&n.Triggers)
		c.node(&n.Input)
		c.ints(&n.Old)
		c.table(&n.Table)
		c.exprs(&n.Derived)
		c.exprs(&n.Returning)
		c.fields(&n.Out)
	case *CreateTable:
		c.table(&n.Table)
		c.bool(&n.IfNotExists)
	case *CreateTableAs:
		c.node(&n.Input)
		c.table(&n.Table)
		c.bool(&n.IfNotExists)
		c.bool(&n.NoData)
	case *Truncate:
		c.tableTriggers(&n.Triggers)
		c.tableList(&n.Tables)
		c.bool(&n.Cascade)
	case *ProjectSet:
		c.node(&n.Input)
		list(c, &n.Calls, func(s *SetCall) {
			c.id(&s.Func)
			c.exprs(&s.Args)
			list(c, &s.Out, c.typ)
		})
		c.bool(&n.Outer)
		c.bool(&n.Ordinality)
		c.fields(&n.Out)
	case *SingleRow:
		c.node(&n.Input)
	case *Recursive:
		small(c, &n.ID)
		c.node(&n.Seed)
		c.node(&n.Step)
		c.bool(&n.All)
		c.fields(&n.Out)
	case *WorkTable:
		small(c, &n.ID)
		c.fields(&n.Out)
	case *With:
		small(c, &n.ID)
		c.string(&n.Name)
		c.node(&n.Query)
		c.node(&n.Input)
	case *Precompute:
		c.node(&n.Otherwise)
		c.node(&n.Input)
		small(c, &n.First)
		c.exprs(&n.Values)
	case *CTEScan:
		small(c, &n.ID)
		c.string(&n.Name)
		c.string(&n.Alias)
		c.fields(&n.Out)
	case *Apply:
		enum(c, &n.Kind, AntiNull+1)
		c.node(&n.Left)
		c.node(&n.Right)
		c.ints(&n.Params)
		small(c, &n.First)
		c.exprs(&n.Residual)
		c.bool(&n.Memo)
		c.bool(&n.PerRange)
		c.bool(&n.RightOnly)
		c.bool(&n.IsLimited)
		c.fields(&n.Out)
	case *AsofSearch:
		c.asofSearch(n)
	case *Attempt:
		c.node(&n.Input)
		c.node(&n.Otherwise)
	case *Lock:
		c.node(&n.Input)
		list(c, &n.Rows, func(r *RowLock) {
			c.table(&r.Table)
			small(c, &r.Locator)
			enum(c, &r.Strength, ForUpdate+1)
			enum(c, &r.Wait, NoWait+1)
		})
		c.optional(&n.Count)
		c.optional(&n.Offset)
	case *DistinctOn:
		c.node(&n.Input)
		c.exprs(&n.Keys)
		c.bool(&n.Sorted)
	case *Repartition:
		c.repartition(n)
	case *PartitionTop:
		c.partitionTop(n)
	case *Pieces:
		c.pieces(n)
	case *PieceResults:
		c.node(&n.Input)
	case *Window:
		c.window(n)
	case *GapFill:
		c.gapFill(n)
	case *Change:
		c.tableTriggers(&n.Triggers)
		c.change(&n.Change)
		c.bool(&n.Truncates)
		c.bool(&n.Cascade)
		list(c, &n.Checks, func(k *RowCheck) {
			c.node(&k.Input)
			c.rowError(&k.RowError)
		})
		list(c, &n.Missing, func(m *MissingValue) {
			small(c, &m.Table)
			small(c, &m.Column)
			c.expr(&m.Value)
			if c.reading && (m.Table < 0 || m.Table >= len(n.Change.Tables) || m.Column < 0 || m.Column >= len(n.Change.Tables[m.Table].Columns)) {
				c.fail("missing value of no column")
			}
		})
		list(c, &n.Rewrites, func(r *Rewrite) {
			small(c, &r.Table)
			c.node(&r.Input)
			c.exprs(&r.Derived)
			list(c, &r.Checks, func(k *NewRowCheck) {
				c.expr(&k.Cond)
				c.rowError(&k.RowError)
			})
			if c.reading && (r.Table < 0 || r.Table >= len(n.Change.Tables)) {
				c.fail("rewrite of no table")
			}
		})
		list(c, &n.Builds, func(x *NewIndex) {
			c.bool(&x.IsRebuilt)
			small(c, &x.Table)
			c.string(&x.Name)
			c.exprs(&x.Derived)
			if c.reading && (x.Table < 0 || x.Table >= len(n.Change.Tables)) {
				c.fail("index of no table")
			}
		})
		c.exprs(&n.Answer)
		c.fields(&n.Out)
		if c.reading && len(n.Answer) != len(n.Out) {
			c.fail("answer of other columns")
		}
	}
}

func (c *coder) rowError(e *RowError) {
	for _, s := range []*string{&e.Code, &e.Message, &e.Schema, &e.Table, &e.Column, &e.Constraint, &e.Hint} {
		c.string(s)
	}
}

func (c *coder) checks(v *[]Check) {
	list(c, v, func(k *Check) {
		c.string(&k.Name)
		c.bool(&k.View)
		c.bool(&k.Policy)
		c.bool(&k.IsPartition)
		small(c, &k.Query)
		enum(c, &k.Only, schema.OnTruncate)
		c.expr(&k.Cond)
	})
}

// maybe codes what may be nil.
func maybe[T any](c *coder, v **T, code func(*T)) {
	some := *v != nil
	c.bool(&some)
	if !some {
		return
	}
	if c.reading {
		*v = new(T)
	}
	code(*v)
}

func (c *coder) sample(s *Sample) {
	c.bool(&s.System)
	c.expr(&s.Percent)
	c.optional(&s.Seed)
}

func (c *coder) keyCond(k *KeyCond) {
	small(c, &k.Key)
	enum(c, &k.Op, keyOpEnd)
	c.exprs(&k.Values)
	small(c, &k.Cond)
	c.bool(&k.IsFed)
	c.bool(&k.IsInexact)
}

func (c *coder) feed(f *Feed) {
	list(c, &f.Values, func(v *FedValue) {
		small(c, &v.Param)
		c.expr(&v.Value)
	})
	small(c, &f.Most)
}
