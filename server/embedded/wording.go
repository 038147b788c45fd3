package embedded

import (
	"regexp"
	"strings"
)

// The node words its errors for the operator of fasti start, and so do the other nodes of its cluster,
// whose refusals arrive as text. This file rewords them for a program that has no flags.

// flagPattern finds a flag that is a word of its own, which leaves paths such as /data/--cache alone.
var flagPattern = regexp.MustCompile(`(^|[\s(])--[a-z]+(-[a-z]+)*`)

// optionOfFlag names what a program sets instead of a flag.
var optionOfFlag = map[string]string{
	"--data": "the argument dir", "--in-memory": "an empty dir",
	"--cache": "Options.Cache", "--max-memory": "Options.Memory", "--max-txn-bytes": "Config.MaxTxnBytes", "--reserve": "Config.Reserve",
	"--max-slot-wal-keep-size": "Config.MaxSlotBytes",
	"--rpc":                    "Options.RPC", "--advertise": "Options.Advertise", "--join": "Options.Join", "--zone": "Options.Zone",
	"--token": "Options.Token", "--token-file": "Options.Token", "--replace": "Options.Replace", "--replace-self": "Options.ReplaceSelf",
	"--roles": "Config.Roles", "--repair-after": "Config.RepairAfter", "--sql": "Config.SQL", "--http": "Config.HTTP",
	"--socket": "Config.Socket", "--tls-cert": "Config.TLSCert", "--tls-key": "Config.TLSKey",
	"--full": "BackupOptions.Full", "--skip-rows": "SkipRows", "--list": "ListBackups", "--overwrite": "RestoreOptions.Overwrite",
	"--backup": "RestoreOptions.Backup", "--cluster": "RestoreOptions.Cluster", "--table": "RestoreOptions.Table", "--as": "RestoreOptions.As",
	"--database": "RestoreOptions.Database",
}

// phrases covers the commands, and the flags that have no option of their own.
var phrases = strings.NewReplacer(
	"--token-file or --token", "--token", "--token or --token-file", "--token",
	"--roles=gateway", "Options.Gateway",
	"fasti token prints", "node.Token returns", "run fasti init", "call node.Init",
)

// nameOptions replaces the flags in a message by the options that stand for them.
func nameOptions(message string) string {
	return flagPattern.ReplaceAllStringFunc(phrases.Replace(message), func(match string) string {
		start := strings.Index(match, "--")
		if option, ok := optionOfFlag[match[start:]]; ok {
			return match[:start] + option
		}
		return match
	})
}

// rewordedError has another text than the error that it wraps.
type rewordedError struct {
	text string
	err  error
}

func (e *rewordedError) Error() string { return e.text }
func (e *rewordedError) Unwrap() error { return e.err }

// reword returns an error of the node as the program gets it, or nil for nil.
func reword(err error) error {
	if err == nil {
		return nil
	}
	return &rewordedError{"fasti: " + nameOptions(err.Error()), err}
}
