package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/schollz/progressbar/v3"
	"golang.org/x/term"

	"github.com/dejaq/fasti/cmd/internal/load"
)

// transferMemoryLimit makes the garbage collector keep an import or export below 256 MiB.
const transferMemoryLimit = 160 << 20

func countRows(n int64) string {
	if n == 1 {
		return "1 row"
	}
	return fmt.Sprintf("%d rows", n)
}

// withConnection connects and calls work with a context that the first signal cancels. A second
// signal ends the process. Closing the connection rolls back what work has not committed.
func withConnection(dsn, application string, work func(context.Context, *pgconn.PgConn) error) error {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(transferMemoryLimit)
	}
	client, err := newSQLClient(dsn)
	if err != nil {
		return err
	}
	defer client.close()
	client.config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
		if n.SeverityUnlocalized == "WARNING" {
			fmt.Fprintln(os.Stderr, "warning:", n.Message)
		}
	}
	client.config.RuntimeParams["application_name"] = application
	client.config.RuntimeParams["client_encoding"] = "UTF8"
	if client.config.ConnectTimeout == 0 {
		client.config.ConnectTimeout = requestTimeout
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP)
	defer stop()
	context.AfterFunc(ctx, stop)
	if client.conn, err = pgconn.ConnectConfig(ctx, client.config); err == nil {
		if err = work(ctx, client.conn); client.conn.IsClosed() {
			// pgconn cancels an interrupted statement in the background, which needs the process alive.
			select {
			case <-client.conn.CleanupDone():
			case <-time.After(time.Second):
			}
		}
	}
	if err != nil && ctx.Err() != nil && !errors.Is(err, load.ErrMaybeLoaded) {
		return errors.New("interrupted")
	}
	return err
}

func printTransferError(err error) {
	fmt.Fprintln(os.Stderr, "fasti:", err)
	if refused, ok := errors.AsType[*pgconn.PgError](err); ok && refused.Detail != "" {
		fmt.Fprintln(os.Stderr, "fasti:", refused.Detail)
	}
}

// progress shows a bar on standard error, if that is a terminal.
type progress struct{ bar *progressbar.ProgressBar }

// start replaces the bar and returns the function that advances it, or nil without a terminal. A
// total of -1 is unknown. Errors are ignored, because the bar is only decoration.
func (p *progress) start(label string, totalBytes int64) func(bytes int) {
	if !term.IsTerminal(int(os.Stderr.Fd())) || totalBytes == 0 {
		return nil
	}
	p.clear()
	bar := progressbar.NewOptions64(totalBytes, progressbar.OptionSetWriter(os.Stderr), progressbar.OptionSetDescription(label),
		progressbar.OptionShowBytes(true), progressbar.OptionShowCount(), progressbar.OptionSetWidth(20),
		progressbar.OptionThrottle(100*time.Millisecond), progressbar.OptionSetSpinnerChangeInterval(0))
	p.bar = bar
	return func(bytes int) { _ = bar.Add(bytes) }
}

func (p *progress) clear() {
	if p.bar != nil {
		_ = p.bar.Clear()
	}
}
