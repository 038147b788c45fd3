package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/spf13/cobra"

	"github.com/dejaq/fasti/cmd/internal/export"
)

func newExportCommand() *cobra.Command {
	set := flag.NewFlagSet("fasti export", flag.ContinueOnError)
	dsn := dsnFlag(set)
	var o export.Options
	var table, format string
	set.StringVar(&o.Query, "query", "", "the `SQL` query to export")
	tableFlag(set, &table, "the `table` to export, instead of a query")
	choiceFlag(set, &format, "format", "the `format`, if the file's name does not tell it", map[string]string{"csv": "csv", "parquet": "parquet"})
	set.BoolVar(&o.Verbatim, "verbatim", false, "do not put an apostrophe before CSV text that a spreadsheet would run as a formula")
	cmd := newCommand("export {--query SQL | --table TABLE} [flags] [FILE]", "Write a query's result as CSV or Parquet", set, func(files []string) int {
		if (table == "") == (o.Query == "") || len(files) > 1 {
			set.Usage()
			return exitUsage
		}
		if table != "" {
			o.Query = "SELECT * FROM " + table
		}
		return exportFile(*dsn, append(files, "-")[0], format, o)
	})
	cmd.Long = `Write the result of a query as CSV or Parquet. The name of the file chooses the format:
.csv, .csv.gz or .parquet. Without a file, or with -, the result goes to standard output.`
	return cmd
}

// exportFile runs fasti export. An empty format is derived from the path.
func exportFile(dsn, path, format string, o export.Options) int {
	name, isZipped := strings.CutSuffix(strings.ToLower(path), ".gz")
	o.Gzip, o.Parquet = isZipped, format == "parquet" || format == "" && strings.HasSuffix(name, ".parquet")
	if format == "" && !o.Parquet && path != "-" && !strings.HasSuffix(name, ".csv") {
		fmt.Fprintf(os.Stderr, "fasti: the name %s ends neither in .csv nor in .parquet; use --format csv or --format parquet\n", path)
		return 2
	}
	var bar progress
	var rows int64
	err := withConnection(dsn, "fasti export", func(ctx context.Context, conn *pgconn.PgConn) error {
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
