package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/spf13/cobra"

	"github.com/dejaq/fasti/cmd/internal/load"
	"github.com/dejaq/fasti/cmd/internal/textfile"
	"github.com/dejaq/fasti/cmd/internal/workbook"
	"github.com/dejaq/fasti/server/protocol/literal"
)

func newImportCommand() *cobra.Command {
	set := flag.NewFlagSet("fasti import", flag.ContinueOnError)
	dsn := dsnFlag(set)
	o := load.Options{Stdin: os.Stdin}
	defineImportFlags(set, &o)
	cmd := newCommand("import --table TABLE [flags] FILE...", "Load CSV, TSV, JSON, Excel or Parquet files", set, func(files []string) int {
		if o.Files = files; o.Table == "" || len(files) == 0 {
			set.Usage()
			return exitUsage
		}
		return importFiles(*dsn, o)
	})
	cmd.Long = `Load CSV, TSV, JSON, Excel and Parquet files, gzipped or not, in one transaction.
The table is created if there is none. The file - is standard input,
and a folder stands for the files below it.`
	return cmd
}

func defineImportFlags(set *flag.FlagSet, o *load.Options) {
	tableFlag(set, &o.Table, "the `table` to load, as SQL writes it")
	set.Func("type", "`COLUMN=TYPE` sets the type of a column of a new table; may be repeated", o.SetType)
	choiceFlag(set, &o.Text.Format, "format", "the `format` of text files", map[string]string{"csv": "csv", "tsv": "tsv", "json": "json", "jsonl": "jsonl"})
	set.StringVar(&o.Workbook.Sheet, "sheet", "", "the `name` of the sheet to read from a workbook")
	set.Func("range", "the `cells` of a sheet that hold the table with its header, such as B3:F20 or B3:F", func(s string) (err error) {
		o.Workbook.Range, err = workbook.ParseRange(s)
		return err
	})
	choiceFlag(set, &o.Workbook.MergedCells, "merged-cells", "the `action` for the value of merged cells", map[string]string{"fill": "fill", "first": "first"})
	set.BoolVar(&o.Workbook.StoredResults, "stored-results", false, "load the stored results of formulas, even if they may never have been computed")
	set.StringVar(&o.Text.JSONRows, "json-rows", "", "the `member` of a JSON document that has the rows, such as result.data, or . for the top")
	set.BoolVar(&o.Text.ShortRows, "short-rows", false, "let rows end early, and read their missing fields as NULL")
	set.Func("encoding", "the `encoding` of files without a byte order mark, such as windows-1250 (default utf-8)", func(s string) error {
		o.Text.Encoding = s
		_, err := textfile.LookupEncoding(s)
		return err
	})
	set.Func("delimiter", "the `character` between fields, tab, or spaces for aligned columns", func(s string) error {
		if o.Text.Aligned = s == "spaces"; o.Text.Aligned {
			return nil
		}
		if s == "tab" || s == `\t` {
			s = "\t"
		}
		if len(s) != 1 || s[0] > '~' || strings.ContainsAny(s, "\"\r\n") {
			return errors.New("use one ASCII character, tab or spaces")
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
	set.Func("unit-rows", "the `number` of rows between the header and the data", func(s string) error {
		n, err := strconv.Atoi(s)
		if err != nil || n < 0 {
			return errors.New("use a number from 0")
		}
		o.Text.UnitRows = &n
		return nil
	})
	set.BoolVar(&o.Text.NoQuotes, "no-quotes", false, "read quotation marks as ordinary characters")
	set.BoolVar(&o.Text.Verbatim, "verbatim", false, "keep spaces around fields, and apostrophes that guard against formulas")
	set.BoolVar(&o.Text.Trim, "trim", false, "remove those spaces and apostrophes even from the text of an existing table")
	set.Func("null", "a `text` that stands for NULL; may be repeated", func(s string) error {
		o.Text.Nulls = append(o.Text.Nulls, s)
		return nil
	})
	actions := map[string]string{"skip": "skip", "keep": "keep"}
	choiceFlag(set, &o.Text.TotalRow, "total-row", "the `action` for rows that seem to be totals", actions)
	choiceFlag(set, &o.Text.Footnotes, "footnotes", "the `action` for last rows that have a single text", actions)
	numberFlag(set, &o.Text.SkipLast, "skip-last", "the `number` of lines at the end that are no rows, not counting empty ones", 0, 1000)
	choiceFlag(set, &o.DecimalMark, "decimal", "the decimal `mark`", map[string]byte{"point": '.', "comma": ','})
	choiceFlag(set, &o.DateOrder, "date-order", "the `order` of fields in dates such as 03/04/2024",
		map[string]literal.Order{"dmy": literal.DMY, "mdy": literal.MDY, "ymd": literal.YMD})
	numberFlag(set, &o.FirstYear, "first-year", "the first `year` of the hundred that two-digit years stand for", 100, 9900)
	choiceFlag(set, &o.Epoch, "epoch", "the `unit` of numbers in time columns",
		map[string]time.Duration{
			"s": time.Second, "ms": time.Millisecond, "us": time.Microsecond, "ns": time.Nanosecond,
			"excel": literal.SpreadsheetDays, "digits": literal.DateDigits,
		})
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

// importFiles runs fasti import.
func importFiles(dsn string, o load.Options) int {
	var bar progress
	o.Progress = bar.start
	var result load.Result
	err := withConnection(dsn, "fasti import", func(ctx context.Context, conn *pgconn.PgConn) (err error) {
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
	if len(result.Omissions) > 0 {
		fmt.Fprintln(os.Stderr, "not loaded:", result.Omissions)
	}
	verb := "loaded"
	if o.DryRun {
		verb = "would load"
	}
	fmt.Printf("%s %s into %s\n", verb, countRows(result.Rows), o.Table)
	return 0
}
