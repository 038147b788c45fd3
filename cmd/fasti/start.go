package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/dejaq/fasti/cmd/internal/gcpace"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/server/config"
	"github.com/dejaq/fasti/server/node"
	"github.com/dejaq/fasti/server/prom/query"
	"github.com/dejaq/fasti/server/protocol/hba"
	"github.com/dejaq/fasti/server/service/backup/place"
)

// spareProcessors is how many more goroutines may run at once than there are cores (see kv/base/admission).
const spareProcessors = 2

func newStartCommand() *cobra.Command {
	flags := config.StartFlags()
	cmd := newCommand("start", "Run a node", flags.Set, func([]string) int { return start(flags) })
	cmd.Long = `Run a node. Each flag also has an environment variable and a key in the file that --config
names: --max-txn-bytes is FASTI_MAX_TXN_BYTES and max-txn-bytes. A flag overrides its variable,
and both override the file.`
	completeWords(cmd, "roles", config.RoleData, config.RoleMeta, config.RoleGateway, "data,meta")
	return cmd
}

// ignoreProxy keeps the traffic between nodes away from the HTTP proxy that the environment may
// name. The embedded etcd would use it, and has no option against that.
func ignoreProxy() {
	place.Proxy() // backups still need it
	for _, name := range []string{"HTTPS_PROXY", "https_proxy"} {
		_ = os.Unsetenv(name)
	}
}

// start runs a node until a signal or a failure stops it.
func start(flags *config.Flags) int {
	// Signals first: one that comes during start-up is not lost.
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	reloads := make(chan os.Signal, 1)
	signal.Notify(reloads, syscall.SIGHUP)

	flags.Environment = os.Environ()
	c, err := flags.Load(os.LookupEnv)
	logger := startLogging(&c)
	if err != nil {
		return failStart(&c, exitUsage, err)
	}
	ignoreProxy()
	limitHeap(c.MemoryBudget().Runtime)
	gcpace.Start(c.Cache)
	// The garbage collector runs at the latest when the heap has doubled. A small heap would double many
	// times a second. The ballast counts as heap but is never touched, so it takes no memory.
	ballast := make([]byte, c.Cache/64)
	defer runtime.KeepAlive(ballast)
	setProfileRates()
	adviseHugePages(c.Cache / 2)
	// The runtime does not hand on the processor of a goroutine that waits for a short sync, and takes 10 ms to
	// get one from a scan. With spare ones no core idles during syncs, and small statements pass large ones.
	cores := runtime.GOMAXPROCS(0)
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(cores + spareProcessors)
	}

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
	n, err := node.Start(ctx, node.Options{Config: c, PromQL: query.New(), Workers: cores, Logger: logger, OnFatal: func(err error) {
		logger.Error("fatal error; exiting", slog.Any("error", err))
		os.Exit(1)
	}, OnStop: func(err error) { full <- err }})
	if err != nil {
		if ctx.Err() != nil {
			return code
		}
		if store.Damage(err) != nil {
			err = fmt.Errorf("%w; on a single node, fasti recover saves all that is readable", err)
		}
		if errors.Is(err, hba.ErrInvalid) {
			return failStart(&c, exitUsage, err)
		}
		return failStart(&c, exitFailure, err)
	}
	fmt.Println(n.ReadyLine())
	for isRunning := true; isRunning; {
		select {
		case <-reloads:
			_ = n.Reload() // it logs the error
		case <-stop:
			isRunning = false
		}
	}
	if err := n.Close(context.Background()); err != nil {
		logger.Error("failed to shut down cleanly", slog.Any("error", err))
		return 1
	}
	return code
}

// setProfileRates chooses how much the profiles of /debug/pprof sample. The rates belong to the whole
// process, so server/node leaves them to the program that it runs in.
func setProfileRates() {
	// At the default rate, sampling for the heap profile takes one percent of a busy queue's time.
	if !strings.Contains(os.Getenv("GODEBUG"), "memprofilerate") {
		runtime.MemProfileRate *= 8
	}
	// A sample records a stack, which is too slow for every wait. So one in 100 contended locks is
	// sampled, and one wait for each 100 ms that a goroutine waits. The profiles scale them up again.
	runtime.SetMutexProfileFraction(100)
	runtime.SetBlockProfileRate(int(100 * time.Millisecond))
}

// limitHeap makes the garbage collector run before the process exceeds its memory. Without cgo,
// as the binary is shipped, the stores' cache is on the Go heap, and the heap would otherwise
// grow far beyond the cache and what statements use. GOMEMLIMIT overrides the limit.
func limitHeap(limit int64) {
	if limit > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(limit)
	}
}
