package server

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

func TestDevFlags(t *testing.T) {
	node := filepath.Join(t.TempDir(), "node.hcl")
	cmdtest.WriteFile(t, node, cmdtest.RaftStorage+cmdtest.PlainListener)
	for _, c := range []struct {
		flags        string
		config       []string
		dev, refused bool
	}{
		{flags: "--dev-kv-v1", dev: true},
		{flags: "--dev-no-kv", dev: true},
		{flags: "--dev-transactional", dev: true},
		{flags: "--dev-auto-seal", dev: true},
		{flags: "--dev-ha", dev: true},
		{flags: "--dev-tls", dev: true},
		{flags: "--dev-three-node", dev: true},
		{flags: "--dev-kv-v1", config: []string{t.TempDir()}, dev: true},
		{flags: "--dev-kv-v1", config: []string{node}},
		{flags: "--dev-kv-v1 --dev", config: []string{node}, dev: true},
		{flags: "--dev-root-token-id=root --dev-kv-v1=false"},
		{flags: "--dev --dev-consul=false --dev-latency=0", dev: true},
		{flags: "--dev-leased-kv", dev: true},
		{flags: "--dev-consul", dev: true},
		{flags: "--dev-four-cluster", refused: true},
		{flags: "--dev-latency=5", refused: true},
		{flags: "--dev-cluster-json=file", refused: true},
	} {
		f, command := serverFlags{config: c.config}, &cobra.Command{}
		f.devFlags.register(command)
		if err := command.ParseFlags(strings.Fields(c.flags)); err != nil {
			t.Fatal(err)
		}
		dev, err := f.wantDev(cmdtest.Env(nil)), refuseUnsupportedDevFlags(command.Flags())
		if dev != c.dev || (err != nil) != c.refused {
			t.Errorf("%s with %v: got %t and %v, want %t and a refusal: %t", c.flags, c.config, dev, err, c.dev, c.refused)
		}
	}
}
