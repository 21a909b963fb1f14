package cli

import (
	"fmt"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
)

func newVersion(env *process.Env) *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Print the version", Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			_, err := fmt.Fprint(env.Stdout, versionLine(env))
			return err
		},
	}
}

func versionLine(env *process.Env) string {
	commit := ""
	if info, ok := debug.ReadBuildInfo(); ok {
		commit = commitOf(info)
	}
	return "Grove v" + env.Version + commit + "\n"
}

// commitOf returns " (COMMIT)" for a binary built in a checkout or by `go install`, or "" if the
// commit is unknown.
func commitOf(info *debug.BuildInfo) string {
	commit, changed := "", ""
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision":
			commit = s.Value[:min(12, len(s.Value))]
		case s.Key == "vcs.modified" && s.Value == "true":
			changed = ", changed"
		}
	}
	// `go install` records a pseudo-version: v0.0.0-TIME-COMMIT.
	if i := strings.LastIndexByte(info.Main.Version, '-'); commit == "" && i > 0 {
		commit, _, _ = strings.Cut(info.Main.Version[i+1:], "+")
	}
	if commit == "" {
		return ""
	}
	return " (" + commit + changed + ")"
}
