// Command fasti is the Fasti database: one node as a server process.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"syscall"
	_ "time/tzdata" // time zones where the system has none

	"github.com/dejaq/fasti/server/config"
	"github.com/dejaq/fasti/server/node"
)

const usage = `fasti is a distributed SQL time-series store that speaks the Postgres protocol.

  fasti start [flags]   run a node; fasti start --help lists the flags
  fasti init [flags]    found a cluster from nodes that were started with --join
  fasti node COMMAND    list, drain or decommission nodes; fasti node --help says how
  fasti import FILE...  load CSV, TSV, JSON Lines or Parquet files; fasti import --help says how
  fasti export [FILE]   write a query's result as CSV or Parquet; fasti export --help says how
  fasti token [flags]   print the token of the cluster of --data, or a new one with --new
  fasti check [flags]   verify the data directory of a stopped node
  fasti version         print the version

`

// spareProcessors is how many more goroutines may run at once than there are cores (see DECISIONS.md).
const spareProcessors = 2

func main() { os.Exit(run(os.Args[1:])) }

// run returns the exit code: 0 after an orderly end, 1 when the node cannot start
// or go on or its data is damaged, 2 for a wrong command line.
func run(args []string) int {
	command := ""
	if len(args) > 0 {
		command = args[0]
	}
	switch command {
	case "start":
		return start(args[1:])
	case "init":
		return initCluster(args[1:])
	case "node":
		return nodeCommand(args[1:])
	case "import":
		return importCommand(args[1:])
	case "export":
		return exportCommand(args[1:])
	case "token":
		return token(args[1:])
	case "check":
		return check(args[1:])
	case "version", "--version":
		fmt.Println("fasti " + node.Version)
		return 0
	case "help", "--help", "-h":
		fmt.Print(usage)
		return 0
	}
	fmt.Fprint(os.Stderr, usage)
	return 2
}

func token(args []string) int {
	set := flag.NewFlagSet("fasti token", flag.ExitOnError)
	data := set.String("data", config.Default().Data, "data `directory` of a node")
	fresh := set.Bool("new", false, "print a new token, for a cluster that does not exist yet")
	_ = set.Parse(args)
	if *fresh {
		fmt.Println(node.NewToken())
		return 0
	}
	t, err := node.Token(*data)
	if err != nil {
		fmt.Fprintln(os.Stderr, "fasti:", err)
		return 1
	}
	fmt.Println(t)
	return 0
}

// initCluster founds a cluster. Repeating it is harmless, so that a deployment script may.
func initCluster(args []string) int {
	c, timeout, err := config.ParseInit(args, os.LookupEnv, os.Stderr)
	switch {
	case errors.Is(err, flag.ErrHelp):
		return 0
	case err != nil:
		fmt.Fprintln(os.Stderr, "fasti:", err)
		return 2
	}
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

// ignoreProxy keeps the traffic between nodes away from the HTTP proxy that the environment may
// name. The embedded etcd would use it, and has no option against that.
func ignoreProxy() {
	for _, name := range []string{"HTTPS_PROXY", "https_proxy"} {
		_ = os.Unsetenv(name)
	}
}

func start(args []string) int {
	// Signals first: one that comes during start-up is not lost.
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)

	c, err := config.Parse(args, os.LookupEnv, os.Stderr)
	switch {
	case errors.Is(err, flag.ErrHelp):
		return 0
	case err != nil:
		fmt.Fprintln(os.Stderr, "fasti:", err)
		return 2
	}
	ignoreProxy()
	limitHeap()
	// The garbage collector runs whenever the heap has doubled. A small heap would double many
	// times a second. The ballast counts as heap but is never touched, so it takes no memory.
	ballast := make([]byte, c.Cache/64)
	defer runtime.KeepAlive(ballast)
	// The runtime does not hand on the processor of a goroutine that waits for a short sync, and takes 10 ms to
	// get one from a scan. With spare ones no core idles during syncs, and small statements pass large ones.
	cores := runtime.GOMAXPROCS(0)
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(cores + spareProcessors)
	}

	logger := slog.New(slog.NewTextHandler(os.Stderr, nil))
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	// The first signal ends start-up or the node in good order, the second the
	// process. So does a disk without space.
	stop, full := make(chan struct{}), make(chan error, 1)
	code := 0
	go func() {
		select {
		case s := <-signals:
			logger.Info("stopping", slog.String("signal", s.String()))
		case err := <-full:
			if errors.Is(err, node.ErrLeftCluster) { // the operator asked for it
				logger.Info("stopping", slog.Any("reason", err))
				break
			}
			logger.Error("stopping", slog.Any("error", err))
			code = 1
		}
		cancel()
		close(stop)
		<-signals
		os.Exit(1)
	}()
	n, err := node.Start(ctx, node.Options{Config: c, Workers: cores, Logger: logger, OnFatal: func(err error) {
		logger.Error("fatal error; exiting", slog.Any("error", err))
		os.Exit(1)
	}, OnStop: func(err error) { full <- err }})
	if err != nil {
		if ctx.Err() != nil {
			return code
		}
		fmt.Fprintln(os.Stderr, "fasti:", err)
		return 1
	}
	fmt.Println(n.ReadyLine())
	<-stop
	if err := n.Close(context.Background()); err != nil {
		logger.Error("failed to shut down cleanly", slog.Any("error", err))
		return 1
	}
	return code
}

// limitHeap makes the garbage collector run before the process exceeds its memory. Without cgo,
// as the binary is shipped, the stores' cache is on the Go heap, and the heap would otherwise
// grow to twice the cache plus twice what statements use. GOMEMLIMIT overrides the limit.
func limitHeap() {
	if memory := config.AvailableMemory(); memory > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(memory / 10 * 8) // the rest is for code, socket buffers and the page cache
	}
}

// check verifies a data directory.
func check(args []string) int {
	c := config.Default()
	set := flag.NewFlagSet("fasti check", flag.ContinueOnError)
	set.StringVar(&c.Data, "data", c.Data, "data `directory`; it is not changed")
	if err := set.Parse(args); errors.Is(err, flag.ErrHelp) {
		return 0
	} else if err != nil || set.NArg() > 0 {
		set.Usage()
		return 2
	}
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
