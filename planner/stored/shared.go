package stored

import (
	"sync"

	"github.com/dejaq/fasti/sql/syntax/ast"
)

// The cache has at most maxShared trees, of texts of at most maxSharedBytes. It is emptied when it is full.
const maxShared, maxSharedBytes = 4096, 512

var shared struct {
	sync.RWMutex
	trees map[string]ast.Expr
}

// SharedExpr parses an expression like Parse, but the caller must not change the tree. Every statement on a
// table needs the expressions of its indexes, and parsing those can take longer than a lookup.
func (t Text) SharedExpr() (ast.Expr, error) {
	shared.RLock()
	e := shared.trees[*t.SQL]
	shared.RUnlock()
	if e != nil {
		return e, nil
	}
	tree, err := t.Parse()
	if err != nil {
		return nil, err
	}
	if len(*t.SQL) <= maxSharedBytes {
		shared.Lock()
		defer shared.Unlock()
		if shared.trees == nil || len(shared.trees) == maxShared {
			shared.trees = map[string]ast.Expr{}
		}
		shared.trees[*t.SQL] = tree.Expr
	}
	return tree.Expr, nil
}
