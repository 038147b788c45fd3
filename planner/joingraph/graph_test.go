package joingraph

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

func column(id int) logical.Col { return logical.Col{ID: id, T: types.Of(types.Int4)} }

// scan returns the scan of a table with one column.
func scan(id int) logical.Node {
	table := &schema.Table{Columns: []schema.Column{{Type: column(id).T}}}
	return &logical.Scan{Table: table, Ordinals: []int{0}, Out: []logical.Col{column(id)}}
}

func equal(a, b int) []expr.Expr {
	return []expr.Expr{expr.Call{Func: "=(int4,int4)", Args: []expr.Expr{column(a).Ref(), column(b).Ref()}, T: expr.Bool}}
}

// In (a JOIN b) INNER JOIN c ON b = c, the kind of the first join decides which tables reach which.
func TestPaths(t *testing.T) {
	for name, c := range map[string]struct {
		first logical.Join
		want  []string
	}{
		"inner": {logical.Join{Kind: physical.Inner}, []string{"ab", "ac", "ba", "bc", "ca", "cb"}},
		"left":  {logical.Join{Kind: physical.Left}, []string{"ba", "ca", "cb"}},
		"asof":  {logical.Join{Kind: physical.Inner, Asof: true}, []string{"ba", "ca", "cb"}},
		"right": {logical.Join{Kind: physical.Right}, []string{"ab", "ac", "bc", "cb"}},
		"full":  {logical.Join{Kind: physical.Full}, nil},
	} {
		c.first.Left, c.first.Right, c.first.On = scan(1), scan(2), equal(1, 2)
		g := Of(&logical.Join{Kind: physical.Inner, Left: &c.first, Right: scan(3), On: equal(2, 3)})
		var got []string
		for i, from := range g.Relations {
			for k, to := range g.Relations {
				if path, _ := from.PathTo(to); len(path) > 0 {
					got = append(got, "abc"[i:i+1]+"abc"[k:k+1])
				}
			}
		}
		require.Equal(t, c.want, got, name)
	}
}
