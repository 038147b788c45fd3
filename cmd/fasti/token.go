package main

import (
	"flag"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/dejaq/fasti/server/config"
	"github.com/dejaq/fasti/server/node"
)

func newTokenCommand() *cobra.Command {
	set := flag.NewFlagSet("fasti token", flag.ContinueOnError)
	data := set.String("data", config.Default().Data, "data `directory` of a node")
	fresh := set.Bool("new", false, "print a new token, for a cluster that does not exist yet")
	return newCommand("token", "Print the token of a cluster, or a new one", set, func([]string) int {
		if *fresh {
			fmt.Println(node.NewToken())
			return 0
		}
		token, err := node.Token(*data)
		if err != nil {
			return fail(exitFailure, err)
		}
		fmt.Println(token)
		return 0
	})
}
