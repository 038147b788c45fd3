package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/dejaq/fasti/server/config"
)

// The exit codes besides 0. Scripts depend on them.
const (
	// exitFailure means that the command could not do its work, or that it found corruption.
	exitFailure = 1
	// exitUsage means that the command line or the configuration is invalid.
	exitUsage = 2
)

// exitCode carries a command's exit code through cobra. The command has already said what failed.
type exitCode int

func (c exitCode) Error() string { return "exit status " + strconv.Itoa(int(c)) }

// fail prints an error and returns the exit code.
func fail(code int, err error) int {
	fmt.Fprintln(os.Stderr, "fasti:", err)
	return code
}

// execute runs the command that args name, and returns its exit code.
func execute(root *cobra.Command, args []string) int {
	root.SetArgs(withDoubleDashes(root, args))
	cmd, err := root.ExecuteC()
	if err == nil {
		return 0
	}
	if code, ok := errors.AsType[exitCode](err); ok {
		return int(code)
	}
	// Any other error is cobra's complaint about the command line, which quotes the argument.
	return fail(exitUsage, fmt.Errorf("%w\nRun '%s --help' for usage", config.WithoutTokens(err), cmd.CommandPath()))
}

// newCommand returns a command that parses the flags of set and then calls run, which returns the
// exit code. The command takes arguments only if use names some, as in "import FILE...". For
// invalid arguments, run may call set.Usage.
//
// Flags are declared with the standard package, because server/config shares them with programs
// that embed a node.
func newCommand(use, short string, set *flag.FlagSet, run func(args []string) int) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short, RunE: func(_ *cobra.Command, args []string) error {
		if code := run(args); code != 0 {
			return exitCode(code)
		}
		return nil
	}}
	if !strings.Contains(use, " ") {
		cmd.Args, cmd.ValidArgsFunction = rejectArguments, cobra.NoFileCompletions
	}
	set.Usage = func() { fmt.Fprint(os.Stderr, cmd.UsageString()) }
	addFlags(cmd, cmd.Flags(), set)
	return cmd
}

func rejectArguments(_ *cobra.Command, args []string) error {
	if len(args) > 0 {
		return fmt.Errorf("unexpected argument %q", args[0])
	}
	return nil
}

// requireSubcommand is the action of a command that only groups others. Without it, cobra would
// print the help and exit with 0.
func requireSubcommand(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return fmt.Errorf("unknown command %q for %q", args[0], cmd.CommandPath())
	}
	fmt.Fprint(os.Stderr, cmd.UsageString())
	return exitCode(exitUsage)
}

// addFlags adds the flags of set to target, which belongs to cmd. The back-quoted word in a flag's
// usage chooses what the shell completes: a directory, a file or nothing.
func addFlags(cmd *cobra.Command, target *pflag.FlagSet, set *flag.FlagSet) {
	set.VisitAll(func(f *flag.Flag) {
		value := flagValue{set, f}
		added := target.VarPF(value, f.Name, "", f.Usage)
		switch placeholder, _ := flag.UnquoteUsage(f); {
		case value.Type() == "bool":
			added.NoOptDefVal = "true"
		case placeholder == "directory":
			added.Annotations = map[string][]string{cobra.BashCompSubdirsInDir: {}}
		case placeholder != "file":
			completeWords(cmd, f.Name)
			if choices, ok := f.Value.(choiceValue); ok {
				completeWords(cmd, f.Name, choices.words...)
			}
		}
	})
}

// completeWords makes the shell offer these words, and no file names, as the value of a flag.
func completeWords(cmd *cobra.Command, name string, words ...string) {
	const annotation = "words"
	f := cmd.Flag(name)
	f.Annotations = map[string][]string{annotation: words}
	// A second registration fails harmlessly, because the first function reads the new words.
	_ = cmd.RegisterFlagCompletionFunc(name, func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
		return f.Annotations[annotation], cobra.ShellCompDirectiveNoFileComp
	})
}

// flagValue presents a standard flag to cobra. Unlike pflag's own adapter, it sets the value
// through the flag's set, so that the set knows which flags the command line gave.
type flagValue struct {
	set  *flag.FlagSet
	flag *flag.Flag
}

func (v flagValue) Set(s string) error { return v.set.Set(v.flag.Name, s) }

func (v flagValue) String() string { return v.flag.Value.String() }

func (v flagValue) Type() string {
	if b, ok := v.flag.Value.(interface{ IsBoolFlag() bool }); ok && b.IsBoolFlag() {
		return "bool"
	}
	placeholder, _ := flag.UnquoteUsage(v.flag)
	return placeholder
}

// withDoubleDashes rewrites -data to --data. The manual allows both, but cobra would read
// -data as four one-letter flags. A flag's value stays as it is, as in --null -999.
func withDoubleDashes(cmd *cobra.Command, args []string) []string {
	args = append([]string{}, args...) // never nil, for which cobra would read os.Args
	if len(args) > 0 && strings.HasPrefix(args[0], cobra.ShellCompRequestCmd) {
		return args
	}
	for i := 0; i < len(args) && args[i] != "--"; i++ {
		arg := args[i]
		if len(arg) < 2 || arg[0] != '-' {
			if at := slices.IndexFunc(cmd.Commands(), func(c *cobra.Command) bool { return c.Name() == arg }); at >= 0 {
				cmd = cmd.Commands()[at]
			}
			continue
		}
		text := strings.TrimPrefix(arg[1:], "-")
		if text == "h" {
			text = "help"
		}
		args[i] = "--" + text
		if f := cmd.Flag(text); f != nil && f.NoOptDefVal == "" {
			i++ // the next argument is the value
		}
	}
	return args
}
