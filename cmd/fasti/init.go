package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/dejaq/fasti/server/config"
	"github.com/dejaq/fasti/server/node"
)

func newInitCommand() *cobra.Command {
	flags, timeout := config.InitFlags()
	return newCommand("init", "Found a cluster from nodes that were started with --join", flags.Set, func([]string) int {
		c, err := flags.Load(os.LookupEnv)
		if err != nil {
			return fail(exitUsage, err)
		}
		return initCluster(c, *timeout)
	})
}

// initCluster founds a cluster. Repeating it is harmless, so that a deployment script may.
func initCluster(c config.Config, timeout time.Duration) int {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	founded, err := node.Init(ctx, c.Join, c.Token)
	switch {
	case err != nil:
		fmt.Fprintln(os.Stderr, "fasti:", err)
		return 1
	case founded:
		fmt.Println("founded the cluster")
	default:
		fmt.Println("the cluster exists already")
	}
	return 0
}
