package server

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/process"
)

// devBanner has the lines of Vault's development server that scripts parse or wait for.
const devBanner = `Grove v%s, development cluster of %d node(s).
Development mode should NOT be used in production installations!

  API         %s
  Web UI      %s/ui/
  State       %s

%sRoot Token: %s

Try, in another terminal:

  %s
  grove status
  grove token create -policy=default -ttl=1h -use-limit=3
  grove operator raft list-peers

Grove is ready (scripts may wait for "==> Vault server started!" or "==> OpenBao server started!").
Press Ctrl-C to stop.
`

// printBanner prints the addresses, the root token and commands to try.
func (d *devCluster) printBanner(env *process.Env) {
	root := cmp.Or(d.root, "(unchanged since the first start)")
	kept := "in a temporary directory, deleted on exit"
	if d.flags.devData != "" {
		kept = "kept in " + d.flags.devData
	}
	unsealKey := ""
	if d.unsealKey != "" {
		unsealKey = "Unseal Key: " + d.unsealKey + "\n"
	}
	export := aliasCommand(os.Executable()) + "export VAULT_ADDR=" + d.apis[len(d.apis)-1]
	if d.root != "" {
		export += " VAULT_TOKEN=" + d.root
	}
	if d.flags.devTLS {
		export += "\n  export VAULT_CACERT=" + shellQuote(d.certFile(devCAFile))
	}
	fmt.Fprintf(env.Stdout, devBanner, env.Version, d.flags.devNodes, strings.Join(d.apis, "  "), d.apis[0], kept,
		unsealKey, root, export)
}

// aliasCommand returns a shell command that aliases grove to this binary, or "" if PATH already
// leads to it. A binary built by `go run` is not in PATH.
func aliasCommand(program string, err error) string {
	if found, _ := exec.LookPath("grove"); err != nil || sameFile(program, found) {
		return ""
	}
	return "alias grove=" + shellQuote(program) + "\n  "
}

func shellQuote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }
