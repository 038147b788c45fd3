package main

import (
	"context"
	"flag"
	"fmt"
	"math"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dejaq/fasti/server/node/recovery"
)

func newNodeRecoverCommand(dsn *string) *cobra.Command {
	set := flag.NewFlagSet("fasti node recover", flag.ContinueOnError)
	dryRun := set.Bool("dry-run", false, "only say what may be missing")
	yes := set.Bool("yes", false, "do not ask for confirmation")
	cmd := newCommand("recover [ID...]", "Give up lost nodes, and restart the groups that have lost their majority", set, func(args []string) int {
		if _, err := parseNodeIDs(args); err != nil {
			return fail(exitUsage, err)
		}
		lost := "'{" + strings.Join(args, ",") + "}'"
		if *dryRun && len(args) == 0 {
			lost = "" // all nodes that are down
		}
		return withSQLClient(*dsn, func(ctx context.Context, client *sqlClient) error {
			client.timeout = math.MaxInt64 // the repairs read whole tables
			if *dryRun || !*yes {
				if err := printValue(ctx, client, "SELECT fasti.recovery_report("+lost+")"); err != nil || *dryRun {
					return err
				}
				fmt.Println("\nThis cannot be undone. The nodes that you have named can never return with their data.")
				if confirmed, err := askToRecover(ctx); err != nil {
					return err
				} else if !confirmed {
					return recovery.ErrDeclined
				}
			}
			return printValue(ctx, client, "SELECT fasti.recover_groups("+lost+")")
		})
	})
	cmd.Args, cmd.ValidArgsFunction = cobra.ArbitraryArgs, cobra.NoFileCompletions
	return cmd
}
