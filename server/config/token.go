package config

import (
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
)

// hidden is printed in place of the cluster's token.
const hidden = "<hidden>"

// tokenPattern matches what "fasti token" prints.
var tokenPattern = regexp.MustCompile(`[0-9a-fA-F]{64,}`)

// readToken sets Token from the file that --token-file names.
func (c *Config) readToken(path string) error {
	if c.Token != "" {
		return errors.New("--token and --token-file cannot be used together")
	}
	f, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("--token-file: %w", err)
	}
	const maxSize = 4096 // a wrong path may name a huge file
	content, err := io.ReadAll(io.LimitReader(f, maxSize))
	if err = errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("--token-file: %w", err)
	}
	if c.Token = strings.TrimSpace(string(content)); c.Token == "" {
		return fmt.Errorf("--token-file: %s is empty", path)
	}
	return nil
}

// RedactArgs returns a copy of a command line that is safe to show. It hides the value of
// --token, and anything else that looks like a token.
func RedactArgs(args []string) []string {
	shown := slices.Clone(args)
	for i, arg := range args {
		shown[i] = tokenPattern.ReplaceAllString(arg, hidden)
		if name, _, hasValue := strings.Cut(arg, "="); hasValue && isTokenFlag(name) {
			shown[i] = name + "=" + hidden
		}
		if i > 0 && isTokenFlag(args[i-1]) {
			shown[i] = hidden
		}
	}
	return shown
}

func isTokenFlag(arg string) bool { return arg == "--token" || arg == "-token" }

// WithoutTokens hides tokens in an error about the command line. Such an error quotes the
// argument, which is the token if the user forgot --token or passed it to another flag.
func WithoutTokens(err error) error {
	if err == nil || !tokenPattern.MatchString(err.Error()) {
		return err
	}
	return errors.New(tokenPattern.ReplaceAllString(err.Error(), hidden))
}

// tokenHider hides tokens in the complaints that package flag prints, one in each Write.
type tokenHider struct{ out io.Writer }

func (h tokenHider) Write(p []byte) (int, error) {
	_, err := h.out.Write(tokenPattern.ReplaceAll(p, []byte(hidden)))
	return len(p), err
}
