package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/server/config"
	"github.com/dejaq/fasti/server/node"
	"github.com/dejaq/fasti/server/service/clock"
)

const pollEvery = 20 * time.Millisecond

func main() {
	logger := slog.New(slog.NewTextHandler(os.Stderr, nil))
	fail := func(err error) {
		logger.Error("fatal error; exiting", slog.Any("error", err))
		os.Exit(1)
	}
	if err := run(node.Options{Logger: logger, OnFatal: fail}); err != nil {
		fail(err)
	}
}

func run(o node.Options) (err error) {
	if len(os.Args) < 2 || os.Args[1] != "start" {
		return errors.New("usage: sicknode start [flags]")
	}
	args := slices.DeleteFunc(slices.Clone(os.Args[2:]), func(arg string) bool { return arg == embeddedFlag })
	if o.Config, err = config.Parse(args, os.LookupEnv, os.Stderr); err != nil {
		return err
	}
	if o.Testing.DirectoryBytes, err = config.ParseSize(cmp.Or(os.Getenv("TEST_DIRECTORY"), "0")); err != nil {
		return err
	}
	m := &machine{}
	m.FS = store.Intercept(store.DiskFS(), m.delay)
	o.Testing.FS, o.Testing.Clock, o.Testing.Uptime = m, m.now, m.uptime
	m.readClock(o.Config.Data)

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	if slices.Contains(os.Args, embeddedFlag) {
		return runEmbedded(ctx, o)
	}
	o.OnStop = func(err error) {
		o.Logger.Info("stopping", slog.Any("reason", err))
		stop()
	}
	n, err := node.Start(ctx, o)
	if err != nil {
		return err
	}
	_, _ = fmt.Fprintln(os.Stdout, n.ReadyLine())
	for ; ctx.Err() == nil; time.Sleep(pollEvery) {
		word, _ := os.ReadFile(o.Config.Data + ".fault") // without the file there is no fault
		m.fault.Store(string(word))
		m.readClock(o.Config.Data)
	}
	return n.Close(context.Background())
}

// machine is a file system and a clock with at most one fault.
type machine struct {
	store.FS
	fault atomic.Value // string
	shift atomic.Pointer[shift]
}

// shift is how far the wall clock is ahead, and how much of that the machine has slept.
type shift struct{ ahead, slept time.Duration }

func (m *machine) readClock(data string) {
	var s shift
	text, _ := os.ReadFile(data + ".clock")
	_, _ = fmt.Sscan(string(text), &s.ahead, &s.slept) // without the file the clock is right
	m.shift.Store(&s)
}

func (m *machine) uptime() time.Duration { return clock.Uptime() + m.shift.Load().slept }

func (m *machine) delay(op store.DiskOperation, _ string) error {
	for op != store.DiskRead && m.fault.Load() == "stalled" {
		time.Sleep(pollEvery)
	}
	if op == store.DiskSync && m.fault.Load() == "slow" {
		time.Sleep(300 * time.Millisecond)
	}
	return nil
}

// GetDiskUsage implements store.FS.
func (m *machine) GetDiskUsage(path string) (store.DiskUsage, error) {
	if m.fault.Load() == "full" {
		return store.DiskUsage{TotalBytes: 100 << 30, AvailBytes: 3 << 30}, nil
	}
	return m.FS.GetDiskUsage(path)
}

func (m *machine) now() time.Time {
	switch m.fault.Load() {
	case "ahead":
		return time.Now().AddDate(1, 0, 0)
	case "behind":
		return time.Now().AddDate(-1, 0, 0)
	}
	return time.Now().Round(0).Add(m.shift.Load().ahead)
}
