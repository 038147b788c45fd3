package main

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/dejaq/fasti/server/config"
	"github.com/dejaq/fasti/server/node"
)

func newCheckCommand() *cobra.Command {
	c := config.Default()
	set := flag.NewFlagSet("fasti check", flag.ContinueOnError)
	set.StringVar(&c.Data, "data", c.Data, "data `directory`; it is not changed")
	return newCommand("check", "Verify the data directory of a stopped node", set, func([]string) int { return check(c) })
}

// check verifies a data directory.
func check(c config.Config) int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	logger := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))
	findings, err := node.Check(ctx, c, os.Stdout, logger)
	switch {
	case err != nil:
		fmt.Fprintln(os.Stderr, "fasti:", err)
		return 1
	case findings > 0:
		fmt.Printf("%d findings\n", findings)
		return 1
	}
	fmt.Println("nothing is damaged")
	return 0
}
