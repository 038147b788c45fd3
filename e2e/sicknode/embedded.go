package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/dejaq/fasti/server/config"
	"github.com/dejaq/fasti/server/embedded"
	"github.com/dejaq/fasti/server/node"
	"github.com/dejaq/fasti/server/node/datadir"
)

const embeddedFlag = "--embedded"

// runEmbedded runs the node through package embedded until ctx ends.
func runEmbedded(ctx context.Context, o node.Options) error {
	c := o.Config
	db, err := embedded.Open(ctx, c.Data, embedded.Options{Logger: o.Logger, Configure: func(own *config.Config) { *own = c }})
	if err != nil {
		return err
	}
	self, err := datadir.ReadIdentity(c.Data)
	if err == nil {
		_, _ = fmt.Fprintf(os.Stdout, "fasti ready sql=%s http=%s rpc=%s node=%d cluster=embedded\n", c.SQL, c.HTTP, c.RPC, self.Node)
		select {
		case <-ctx.Done():
		case <-db.Done():
			err = db.Err()
		}
	}
	return errors.Join(err, db.Close())
}
