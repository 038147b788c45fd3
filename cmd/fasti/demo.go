package main

import (
	"context"
	"flag"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/dejaq/fasti/cmd/internal/demo"
	"github.com/dejaq/fasti/server/config"
)

func newDemoCommand() *cobra.Command {
	c := config.Default()
	set := flag.NewFlagSet("fasti demo", flag.ContinueOnError)
	sql := set.String("sql", "", "`address` to listen on for SQL clients (default "+c.SQL+", or a free port if that is taken)")
	http := set.String("http", "", "`address` of the console (default "+c.HTTP+", or a free port if that is taken)")
	return newCommand("demo", "Run a node in memory with sample data and a live queue", set, func([]string) int {
		c.SQL, c.HTTP = demoAddress(*sql, c.SQL), demoAddress(*http, c.HTTP)
		if err := c.Validate(); err != nil {
			return fail(exitUsage, err)
		}
		return runDemo(c.SQL, c.HTTP)
	})
}

// demoAddress returns the address to listen on. Only a default gives way to a free port.
func demoAddress(given, preferred string) string {
	if given != "" {
		return given
	}
	return demo.OrFreePort(preferred)
}

func runDemo(sql, http string) int {
	// SIGHUP is included so that closing the terminal removes the node's temporary directory too.
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	ignoreProxy()
	limitHeap(new(config.Config).MemoryBudget().Runtime)
	err := demo.Run(ctx, demo.Options{
		SQL: sql, HTTP: http, Out: os.Stdout,
		Logger:  slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})),
		OnFatal: func(err error) { os.Exit(fail(exitFailure, err)) },
	})
	if err != nil {
		return fail(exitFailure, err)
	}
	return 0
}
