package main

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/dejaq/fasti/server/config"
	"github.com/dejaq/fasti/server/node"
	"github.com/dejaq/fasti/server/node/recovery"
)

func newRecoverCommand() *cobra.Command {
	var o recovery.Options
	set := flag.NewFlagSet("fasti recover", flag.ContinueOnError)
	set.StringVar(&o.Data, "data", "", "data `directory` of a stopped node, which becomes the new cluster's only node")
	set.Func("from", "data `directory` of another stopped node, which is only read; may be repeated", func(dir string) error {
		o.From = append(o.From, dir)
		return nil
	})
	set.BoolVar(&o.DryRun, "dry-run", false, "only say what may be missing")
	yes := set.Bool("yes", false, "do not ask for confirmation")
	cmd := newCommand("recover", "Repair a damaged single node, or turn the survivors of a cluster into a new cluster", set, func([]string) int {
		if o.Data == "" {
			return fail(exitUsage, errors.New("name the data directory of a surviving node with --data"))
		}
		return recoverCluster(o, *yes)
	})
	cmd.Long = `Turn a stopped node into a new cluster of one node, after the majority of its cluster is
lost for good or all addresses have changed. Name every other surviving data directory with --from.
The command first says which tables and time ranges may lack writes or have no replica, and asks.
It can be run again after an interruption.

On a single node, it saves all that is readable from damaged files, and keeps those files. It first
names the tables and keys that may be lost or outdated, and asks.`
	return cmd
}

func recoverCluster(o recovery.Options, yes bool) int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	limitHeap(new(config.Config).MemoryBudget().Runtime)
	o.Out = os.Stdout
	o.Logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))
	o.OnFatal = func(err error) { os.Exit(fail(exitFailure, err)) }
	o.Confirm = func() (bool, error) {
		if yes {
			return true, nil
		}
		return askToRecover(ctx)
	}
	if err := node.Recover(ctx, o); err != nil {
		return fail(exitFailure, err)
	}
	return 0
}

// askToRecover reads the operator's answer from the standard input.
func askToRecover(ctx context.Context) (bool, error) {
	_, _ = fmt.Fprint(os.Stdout, "\nType yes to recover: ")
	answer := make(chan string, 1)
	go func() { // it may stay blocked until the process ends
		line, _ := bufio.NewReader(os.Stdin).ReadString('\n')
		answer <- line
	}()
	select {
	case line := <-answer:
		if line == "" {
			return false, errors.New("there was no answer, so nothing was changed; a script can pass --yes")
		}
		return strings.EqualFold(strings.TrimSpace(line), "yes"), nil
	case <-ctx.Done():
		return false, nil
	}
}
