package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/signal"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/schollz/progressbar/v3"
	"golang.org/x/term"

	"github.com/dejaq/fasti/cmd/internal/export"
	"github.com/dejaq/fasti/cmd/internal/literal"
	"github.com/dejaq/fasti/cmd/internal/load"
	"github.com/dejaq/fasti/cmd/internal/textfile"
)

const importUsage = `fasti import loads CSV, TSV, JSON Lines and Parquet files, gzipped or not, in one transaction.
It creates the table if there is none. The file - is standard input.

  fasti import --table TABLE [flags] FILE...

`

const exportUsage = `fasti export writes the result of a query as CSV or Parquet. The name of the file chooses the
format: .csv, .csv.gz or .parquet. Without a file, or with -, it writes to standard output.

  fasti export --query SQL [flags] [FILE]
  fasti export --table TABLE [flags] [FILE]

`

// transferMemoryLimit makes the garbage collector keep an import or export below 256 MiB.
const transferMemoryLimit = 160 << 20

// newTransferFlags returns the flags that import and export share.
func newTransferFlags(command, usage string) (set *flag.FlagSet, dsn *string) {
	set = flag.NewFlagSet("fasti "+command, flag.ContinueOnError)
	set.Usage = func() { fmt.Fprint(set.Output(), usage); set.PrintDefaults() }
	// The variable is not the flag's default, because --help would print its password.
	return set, set.String("dsn", "", "PostgreSQL connection `string` (default: FASTI_URL, else the PG* variables, else the node on this machine)")
}

// choiceFlag defines a flag that takes one of the keys of choices.
func choiceFlag[T any](set *flag.FlagSet, target *T, name, usage string, choices map[string]T) {
	words := strings.Join(slices.Sorted(maps.Keys(choices)), ", ")
	set.Func(name, usage+": "+words, func(s string) error {
		choice, ok := choices[strings.ToLower(s)]
		if !ok {
			return errors.New("use one of " + words)
		}
		*target = choice
		return nil
	})
}

func numberFlag(set *flag.FlagSet, target *int, name, usage string, lowest, highest int) {
	set.Func(name, usage, func(s string) (err error) {
		if *target, err = strconv.Atoi(s); err != nil || *target < lowest || *target > highest {
			return fmt.Errorf("use a number from %d to %d", lowest, highest)
		}
		return nil
	})
}

func tableFlag(set *flag.FlagSet, target *string, usage string) {
	set.Func("table", usage, func(s string) (err error) {
		*target, err = load.QuoteTable(s)
		return err
	})
}

func defineImportFlags(set *flag.FlagSet, o *load.Options) {
	tableFlag(set, &o.Table, "the `table` to load, as SQL writes it")
	set.Func("type", "`COLUMN=TYPE` sets the type of a column of a new table; may be repeated", o.SetType)
	choiceFlag(set, &o.Text.Format, "format", "the `format` of text files", map[string]string{"csv": "csv", "tsv": "tsv", "jsonl": "jsonl"})
	set.Func("encoding", "the `encoding` of files without a byte order mark, such as windows-1250", func(s string) error {
		o.Text.Encoding = s
		_, err := textfile.LookupEncoding(s)
		return err
	})
	set.Func("delimiter", "the `character` between fields, or tab", func(s string) error {
		if s == "tab" || s == `\t` {
			s = "\t"
		}
		if len(s) != 1 || s[0] > '~' || strings.ContainsAny(s, "\"\r\n") {
			return errors.New("use one ASCII character, or tab")
		}
		o.Text.Delimiter = s[0]
		return nil
	})
	numberFlag(set, &o.Text.HeaderLine, "header-line", "the `line` with the column names", 1, 1000)
	set.BoolFunc("no-header", "the first line is data, and fields go to the columns in order", func(s string) error {
		isSet, err := strconv.ParseBool(s)
		if isSet {
			o.Text.HeaderLine = textfile.NoHeader
		}
		return err
	})
	set.BoolVar(&o.Text.NoQuotes, "no-quotes", false, "read quotation marks as ordinary characters")
	set.BoolVar(&o.Text.Verbatim, "verbatim", false, "keep spaces around fields, and apostrophes that guard against formulas")
	set.Func("null", "a `text` that stands for NULL; may be repeated", func(s string) error {
		o.Text.Nulls = append(o.Text.Nulls, s)
		return nil
	})
	choiceFlag(set, &o.Text.TotalRow, "total-row", "the `action` for a last row that is labelled as a total", map[string]string{"skip": "skip", "keep": "keep"})
	choiceFlag(set, &o.DecimalMark, "decimal", "the decimal `mark`", map[string]byte{"point": '.', "comma": ','})
	choiceFlag(set, &o.DateOrder, "date-order", "the `order` of fields in dates such as 03/04/2024",
		map[string]literal.Order{"dmy": literal.DMY, "mdy": literal.MDY, "ymd": literal.YMD})
	numberFlag(set, &o.FirstYear, "first-year", "the first `year` of the hundred that two-digit years stand for", 100, 9900)
	choiceFlag(set, &o.Epoch, "epoch", "the `unit` of numbers in time columns",
		map[string]time.Duration{"s": time.Second, "ms": time.Millisecond, "us": time.Microsecond, "ns": time.Nanosecond, "excel": literal.SpreadsheetDays})
	set.Func("timezone", "the `zone` of times without an offset, such as Europe/Berlin", func(s string) (err error) {
		if o.Zone, err = time.LoadLocation(s); err != nil || o.Zone == time.Local {
			return errors.New("use a name such as UTC or Europe/Berlin")
		}
		return nil
	})
	set.BoolVar(&o.SkipExtraColumns, "skip-extra-columns", false, "leave out the columns that an existing table lacks")
	set.BoolVar(&o.InBatches, "in-batches", false, "commit in batches, for more than the server's --max-txn-bytes; a failure leaves the earlier batches")
	set.BoolVar(&o.DryRun, "dry-run", false, "read the files and print the types, but change nothing")
}

// importCommand runs fasti import.
func importCommand(args []string) int {
	set, dsn := newTransferFlags("import", importUsage)
	o := load.Options{Stdin: os.Stdin}
	defineImportFlags(set, &o)
	var err error
	switch o.Files, err = parseInterspersed(set, args); {
	case errors.Is(err, flag.ErrHelp):
		return 0
	case err != nil:
		return 2
	case o.Table == "" || len(o.Files) == 0:
		set.Usage()
		return 2
	}
	var bar progress
	o.Progress = bar.start
	var result load.Result
	err = withConnection(*dsn, "fasti import", func(ctx context.Context, conn *pgconn.PgConn) (err error) {
		result, err = load.Run(ctx, conn, o)
		return err
	})
	bar.clear()
	if err != nil {
		printTransferError(err)
		if !errors.Is(err, load.ErrMaybeLoaded) {
			fmt.Fprintln(os.Stderr, "fasti: nothing was loaded")
		}
		return 1
	}
	for _, note := range result.Notes {
		fmt.Fprintln(os.Stderr, "note:", note)
	}
	if result.Created != "" {
		fmt.Println(result.Created + ";")
	}
	verb := "loaded"
	if o.DryRun {
		verb = "would load"
	}
	fmt.Printf("%s %s into %s\n", verb, countRows(result.Rows), o.Table)
	return 0
}

// exportCommand runs fasti export.
func exportCommand(args []string) int {
	set, dsn := newTransferFlags("export", exportUsage)
	var o export.Options
	var table, format string
	set.StringVar(&o.Query, "query", "", "the `SQL` query to export")
	tableFlag(set, &table, "the `table` to export, instead of a query")
	choiceFlag(set, &format, "format", "the `format`, if the file's name does not tell it", map[string]string{"csv": "csv", "parquet": "parquet"})
	set.BoolVar(&o.Verbatim, "verbatim", false, "do not put an apostrophe before CSV text that a spreadsheet would run as a formula")
	files, err := parseInterspersed(set, args)
	switch {
	case errors.Is(err, flag.ErrHelp):
		return 0
	case err != nil:
		return 2
	case (table == "") == (o.Query == "") || len(files) > 1:
		set.Usage()
		return 2
	case table != "":
		o.Query = "SELECT * FROM " + table
	}
	path := append(files, "-")[0]
	name, isZipped := strings.CutSuffix(strings.ToLower(path), ".gz")
	o.Gzip, o.Parquet = isZipped, format == "parquet" || format == "" && strings.HasSuffix(name, ".parquet")
	if format == "" && !o.Parquet && path != "-" && !strings.HasSuffix(name, ".csv") {
		fmt.Fprintf(os.Stderr, "fasti: the name %s ends neither in .csv nor in .parquet; use --format csv or --format parquet\n", path)
		return 2
	}
	var bar progress
	var rows int64
	err = withConnection(*dsn, "fasti export", func(ctx context.Context, conn *pgconn.PgConn) error {
		write := func(out io.Writer) (err error) {
			rows, err = export.Write(ctx, conn, out, o)
			return err
		}
		if path == "-" {
			return write(os.Stdout)
		}
		o.OnWrite = bar.start("writing", -1)
		return export.ToFile(path, write)
	})
	bar.clear()
	if err != nil {
		printTransferError(err)
		return 1
	}
	if path != "-" {
		fmt.Fprintf(os.Stderr, "wrote %s to %s\n", countRows(rows), path)
	}
	return 0
}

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
	if dsn == "" {
		dsn = os.Getenv("FASTI_URL")
	}
	client, err := newSQLClient(dsn)
	if err != nil {
		return err
	}
	defer client.close()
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
