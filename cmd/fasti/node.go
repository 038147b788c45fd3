package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/spf13/cobra"

	"github.com/dejaq/fasti/cmd/internal/connstring"
	"github.com/dejaq/fasti/meta/tick"
	"github.com/dejaq/fasti/server/node"
	"github.com/dejaq/fasti/sql/sqlerr"
)

const (
	// progressEvery is how often a command asks for the progress of its job.
	progressEvery = 250 * time.Millisecond
	// requestTimeout bounds one connection attempt and query.
	requestTimeout = 30 * time.Second
	// rotationTimeout replaces requestTimeout for a rotation, which visits the nodes one at a time.
	rotationTimeout = 10 * time.Minute
	// outageLimit is how long a command that follows a job bears failures of the cluster.
	outageLimit = time.Minute
)

func newNodeCommand() *cobra.Command {
	set := flag.NewFlagSet("fasti node", flag.ContinueOnError)
	dsn := dsnFlag(set)
	set.StringVar(dsn, "url", "", "another name for --dsn")
	noWait := set.Bool("no-wait", false, "return as soon as the drain or decommission has begun")
	group := &cobra.Command{Use: "node", Short: "List, drain or decommission the nodes of a running cluster, recover from their loss, or rotate their secret", RunE: requireSubcommand}
	addFlags(group, group.PersistentFlags(), set)
	group.AddCommand(newCommand("list", "Show all nodes", new(flag.FlagSet), func([]string) int { return withSQLClient(*dsn, listNodes) }))
	for _, change := range []struct{ name, short string }{
		{"drain", "Move a node's leaders away, and refuse its new clients"},
		{"undrain", "Make a node active again; also cancels a decommission"},
		{"decommission", "Move a node's leaders and replicas away, and then stop it for good"},
		{"repair", "Rebuild the replicas of a node that is down on other nodes, without waiting"},
	} {
		cmd := newCommand(change.name+" ID", change.short, new(flag.FlagSet), func(args []string) int {
			ids, err := parseNodeIDs(args)
			if err != nil {
				return fail(exitUsage, err)
			}
			return withSQLClient(*dsn, func(ctx context.Context, client *sqlClient) error {
				return changeNode(ctx, client, change.name, ids[0], !*noWait)
			})
		})
		cmd.Args, cmd.ValidArgsFunction = cobra.ExactArgs(1), cobra.NoFileCompletions
		group.AddCommand(cmd)
	}
	group.AddCommand(newCommand("rotate-secret", "Replace the cluster's secret without downtime, or finish an interrupted rotation",
		new(flag.FlagSet), func([]string) int { return withSQLClient(*dsn, rotateSecret) }))
	group.AddCommand(newNodeRecoverCommand(dsn))
	return group
}

func parseNodeIDs(args []string) (ids []uint64, _ error) {
	for _, arg := range args {
		id, err := strconv.ParseUint(arg, 10, 16)
		if err != nil {
			return nil, errors.New("the ID of a node is a number, as fasti node list shows it")
		}
		ids = append(ids, id)
	}
	return ids, nil
}

// withSQLClient calls work with a context that a signal cancels, and returns the exit code.
func withSQLClient(dsn string, work func(context.Context, *sqlClient) error) int {
	client, err := newSQLClient(dsn)
	if err != nil {
		return fail(exitUsage, err)
	}
	defer client.close()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	if err := work(ctx, client); err != nil {
		return fail(exitFailure, err)
	}
	return 0
}

func listNodes(ctx context.Context, client *sqlClient) error {
	rows, err := client.query(ctx, `SELECT node_id, state || CASE WHEN disk_full THEN ' (disk full)' ELSE '' END, roles, coalesce(zone, '-'),
		sql, rpc, replicas, groups_led, metadata, version FROM fasti.nodes ORDER BY node_id`)
	if err != nil {
		return err
	}
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(table, "ID\tSTATE\tROLES\tZONE\tSQL\tRPC\tREPLICAS\tLEADERS\tMETADATA\tVERSION") // Flush reports errors
	for _, row := range rows {
		_, _ = fmt.Fprintln(table, strings.Join(row, "\t"))
	}
	return table.Flush()
}

func rotateSecret(ctx context.Context, client *sqlClient) error {
	client.timeout = rotationTimeout
	return printValue(ctx, client, "SELECT fasti.rotate_secret()")
}

// printValue prints the only value that a query returns.
func printValue(ctx context.Context, client *sqlClient, sql string) error {
	rows, err := client.query(ctx, sql)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(os.Stdout, rows[0][0])
	return err
}

// changeNode calls the SQL function of a command, and follows the job that it starts.
func changeNode(ctx context.Context, client *sqlClient, command string, id uint64, wait bool) error {
	if _, err := client.query(ctx, fmt.Sprintf("SELECT fasti.%s_node(%d)", command, id)); err != nil {
		return err
	}
	switch {
	case command == "undrain":
		fmt.Printf("node %d is active\n", id)
	case command == "repair":
		fmt.Printf("the replicas of node %d are rebuilt where other nodes can take them; fasti node list shows how many are left\n", id)
	case !wait:
		fmt.Printf("the %s of node %d has begun; fasti.jobs shows its progress\n", command, id)
	default:
		return followJob(ctx, client, command, id)
	}
	return nil
}

// followJob prints the progress of a drain or decommission until it is done.
func followJob(ctx context.Context, client *sqlClient, kind string, id uint64) error {
	moved, done := "leaders", "drained"
	if kind == "decommission" {
		moved, done = "replicas", "decommissioned"
	}
	// A dead node has no job if it was replaced before the command ran.
	query := fmt.Sprintf(`SELECT n.state, j.kind, j.state, j.groups_total - j.groups_left, j.groups_total
		FROM fasti.nodes n LEFT JOIN fasti.jobs j USING (node_id) WHERE node_id = %d`, id)
	var printed string
	for answered := time.Now(); ; {
		switch rows, err := client.query(ctx, query); {
		case ctx.Err() != nil:
			return fmt.Errorf("interrupted; the %s goes on, and fasti node undrain %d cancels it", kind, id)
		case err != nil && time.Since(answered) > outageLimit:
			return fmt.Errorf("lost track of the %s; see fasti node list on another node: %w", kind, err)
		case err != nil: // leaders move during the job, so a query may fail
		case rows[0][1] == kind && rows[0][2] == "done", kind == "decommission" && rows[0][0] == "dead" && rows[0][1] == "":
			fmt.Printf("node %d is %s\n", id, done)
			return nil
		case rows[0][1] != kind:
			return fmt.Errorf("the %s was cancelled: node %d is %s", kind, id, rows[0][0])
		default:
			answered = time.Now()
			line := fmt.Sprintf("node %d: %s of %s %s moved", id, rows[0][3], rows[0][4], moved)
			if kind == "drain" && rows[0][3] == rows[0][4] {
				line += "; waiting for other nodes that are down or catching up"
			}
			if line != printed {
				printed = line
				fmt.Println(line)
			}
		}
		_ = tick.Sleep(ctx, progressEvery)
	}
}

// sqlClient runs queries on a cluster, and connects again when it has lost its connection.
type sqlClient struct {
	config  *pgconn.Config
	conn    *pgconn.PgConn
	timeout time.Duration // of a query
}

func newSQLClient(dsn string) (*sqlClient, error) {
	if dsn = cmp.Or(dsn, os.Getenv("FASTI_URL")); dsn == "" {
		// The defaults of libpq are those of PostgreSQL, so ours fill in what the variables leave open.
		for variable, setting := range map[string]string{"PGHOST": "host=127.0.0.1", "PGPORT": "port=5433", "PGUSER": "user=fasti", "PGDATABASE": "dbname=fasti"} {
			if os.Getenv(variable) == "" {
				dsn += " " + setting
			}
		}
	}
	config, err := connstring.Parse(dsn)
	if err != nil {
		return nil, err
	}
	config.RuntimeParams["application_name"] = node.AdminApplication
	return &sqlClient{config: config, timeout: requestTimeout}, nil
}

// query returns the rows of a statement as text, with "" for NULL.
func (c *sqlClient) query(ctx context.Context, sql string) (rows [][]string, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	if c.conn == nil || c.conn.IsClosed() {
		if c.conn, err = pgconn.ConnectConfig(ctx, c.config); err != nil {
			return nil, err
		}
	}
	result := c.conn.ExecParams(ctx, sql, nil, nil, nil, nil).Read()
	var refused *pgconn.PgError
	if errors.As(result.Err, &refused) && refused.Code == sqlerr.ObjectNotInPrerequisiteState {
		return nil, errors.New(refused.Message)
	}
	for _, row := range result.Rows {
		values := make([]string, len(row))
		for i, v := range row {
			values[i] = string(v)
		}
		rows = append(rows, values)
	}
	return rows, result.Err
}

func (c *sqlClient) close() {
	if c.conn != nil {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = c.conn.Close(ctx) // the work is done
	}
}
