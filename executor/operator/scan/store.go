package scan

import (
	"context"

	"github.com/dejaq/fasti/kv/scan/read"
)

// Store is what a scan reads from: a transaction.
type Store interface {
	Scan(ctx context.Context, s read.Spec) (read.Scan, error)
}
