package settings

import (
	"strings"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// ParseStartupOptions reads the startup parameter "options", what PGOPTIONS and options in a
// connection string hold: "-c name=value", "--name=value" and "-S" for work_mem, as for the
// command postgres. It calls set for each.
func ParseStartupOptions(text string, set func(name, value string) error) error {
	invalid := func(word string) error {
		return sqlerr.New(sqlerr.SyntaxError, "invalid command-line argument for server process: %s", word)
	}
	words := splitOptions(text)
	for i := 0; i < len(words); i++ {
		kind, option := words[i], ""
		if len(kind) > 2 {
			kind, option = kind[:2], kind[2:]
		}
		last := i+1 == len(words)
		switch {
		case words[i] == "--" && last: // ends the options
			return nil
		case words[i] == "--":
			return invalid(words[i+1])
		case kind == "--":
		case kind != "-c" && kind != "-S" || option == "" && last:
			return invalid(words[i])
		case option == "":
			i++
			option = words[i]
		}
		switch kind {
		case "-S":
			option = "work_mem=" + option
		case "-c":
			kind = "-c "
		}
		name, value, ok := strings.Cut(option, "=")
		if !ok {
			return sqlerr.New(sqlerr.SyntaxError, "%s%s requires a value", kind, option)
		}
		if err := set(strings.ReplaceAll(name, "-", "_"), value); err != nil {
			return err
		}
	}
	return nil
}

// splitOptions divides text at white space that no backslash precedes (pg_split_opts).
func splitOptions(text string) (words []string) {
	var word strings.Builder
	inWord := false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case strings.IndexByte(" \t\n\v\f\r", c) >= 0:
			if inWord {
				words = append(words, word.String())
				word.Reset()
				inWord = false
			}
			continue
		case c == '\\' && i+1 < len(text):
			i++
		}
		word.WriteByte(text[i])
		inWord = true
	}
	if inWord {
		words = append(words, word.String())
	}
	return words
}
