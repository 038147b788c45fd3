package main

import (
	"flag"
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dejaq/fasti/server/node"
)

// commit is the revision that the binary was built from. The linker sets it (-X main.commit=…) for
// builds that cannot see the repository, such as the one in the Dockerfile.
var commit string

func newVersionCommand() *cobra.Command {
	set := flag.NewFlagSet("fasti version", flag.ContinueOnError)
	return newCommand("version", "Print the version and the commit", set, func([]string) int {
		fmt.Println(versionLine())
		return 0
	})
}

// versionLine returns, for example, "fasti 0.10.0 (commit 0123456789ab, go1.27.3, linux/amd64)".
func versionLine() string {
	revision := commit
	if info, ok := debug.ReadBuildInfo(); ok && revision == "" {
		revision = recordedRevision(info)
	}
	return fmt.Sprintf("fasti %s (commit %s, %s, %s/%s)", node.Version, revision, runtime.Version(), runtime.GOOS, runtime.GOARCH)
}

// recordedRevision returns the commit that the Go toolchain recorded in the binary, or "unknown".
func recordedRevision(info *debug.BuildInfo) string {
	const digits = 12
	var revision, suffix string
	for _, setting := range info.Settings {
		switch {
		case setting.Key == "vcs.revision":
			revision = setting.Value[:min(digits, len(setting.Value))]
		case setting.Key == "vcs.modified" && setting.Value == "true":
			suffix = "-dirty"
		}
	}
	if revision != "" {
		return revision + suffix
	}
	// After "go install …@commit", the commit is the last part of the module's pseudo-version.
	if parts := strings.Split(info.Main.Version, "-"); len(parts) >= 3 && len(parts[len(parts)-1]) == digits {
		return parts[len(parts)-1]
	}
	return "unknown"
}
