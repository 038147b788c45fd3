package main

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/cmd/internal/load"
)

// dsnFlag defines --dsn, whose value newSQLClient takes.
func dsnFlag(set *flag.FlagSet) *string {
	// The variable is not the flag's default, because --help would print its password.
	return set.String("dsn", "", "PostgreSQL connection `string` (default: FASTI_URL, else the PG* variables, else the node on this machine)")
}

// choiceFlag defines a flag that takes one of the keys of choices.
func choiceFlag[T any](set *flag.FlagSet, target *T, name, usage string, choices map[string]T) {
	words := slices.Sorted(maps.Keys(choices))
	list := strings.Join(words, ", ")
	set.Var(choiceValue{words, func(s string) error {
		choice, ok := choices[strings.ToLower(s)]
		if !ok {
			return errors.New("use one of " + list)
		}
		*target = choice
		return nil
	}}, name, usage+": "+list)
}

// choiceValue is the value of a choiceFlag. It keeps the words for shell completion.
type choiceValue struct {
	words []string
	set   func(string) error
}

func (v choiceValue) Set(s string) error { return v.set(s) }

func (choiceValue) String() string { return "" }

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
