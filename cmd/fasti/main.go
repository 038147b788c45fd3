// Command fasti is the Fasti database: one node as a server process, and the tools that manage it.
// Each command has a file of its own; command.go connects them to cobra.
package main

import (
	"os"
	_ "time/tzdata" // time zones where the system has none

	"github.com/spf13/cobra"
)

func main() { os.Exit(execute(newRootCommand(), os.Args[1:])) }

func newRootCommand() *cobra.Command {
	cobra.EnableCommandSorting = false // the help lists the commands in the order below
	root := &cobra.Command{
		Use:     "fasti",
		Long:    "Fasti is a distributed SQL time-series store that speaks the Postgres protocol.",
		Version: versionLine(),
		RunE:    requireSubcommand,
		// The function execute prints errors, because it must hide tokens in them.
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	root.Flags().Bool("version", false, "print the version") // cobra would add a one-letter form
	root.SetVersionTemplate("{{.Version}}\n")
	root.AddCommand(newStartCommand())
	root.AddCommand(newDemoCommand())
	root.AddCommand(newInitCommand())
	root.AddCommand(newNodeCommand())
	root.AddCommand(newImportCommand())
	root.AddCommand(newExportCommand())
	root.AddCommand(newMigrateCommand())
	root.AddCommand(newBackupCommand())
	root.AddCommand(newRestoreCommand())
	root.AddCommand(newTokenCommand())
	root.AddCommand(newCheckCommand())
	root.AddCommand(newRecoverCommand())
	root.AddCommand(newVersionCommand())
	return root
}
