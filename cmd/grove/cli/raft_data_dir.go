package cli

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/server"
)

// dataDirCommand completes a command that changes the data directory of a stopped node. Such commands do the
// steps of the runbooks in an image without a shell.
func dataDirCommand(env *process.Env, c *cobra.Command, run func(dir string, args []string) error) *cobra.Command {
	var dir string
	var config []string
	c.Flags().StringVar(&dir, "data-dir", "", "the data directory of the node")
	c.Flags().StringArrayVar(&config, "config", nil, "the configuration of the node, in place of -data-dir; repeatable")
	c.RunE = func(_ *cobra.Command, args []string) error {
		if (dir == "") == (len(config) == 0) {
			return errors.New("name the node with either -config or -data-dir")
		}
		return server.UseSeal(config, env, func(_ *seal.Keeper, configuredDir string) error {
			return explainPermissionError(run(cmp.Or(dir, configuredDir), args))
		})
	}
	return c
}

func newRaftWritePeers(env *process.Env) *cobra.Command {
	return dataDirCommand(env, &cobra.Command{
		Use: "write-peers NODE-ID=HOST:PORT...", Args: cobra.MinimumNArgs(1),
		Short: "List the survivors of a lost quorum in the data directory of a stopped node",
		Long: "Write raft/peers.json into the data directory of a stopped node. At its next start, the listed nodes " +
			"become the only voters. Run the command on each survivor, with the same IDs and cluster addresses. " +
			"Writes that only the other nodes had are lost, and those nodes must never return with their data.",
	}, func(dir string, args []string) error {
		var peers []cluster.Peer
		for _, arg := range args {
			id, address, ok := strings.Cut(arg, "=")
			if !ok {
				return fmt.Errorf("%q: want NODE-ID=HOST:PORT, with the node's cluster address", arg)
			}
			peers = append(peers, cluster.Peer{ID: id, Address: address})
		}
		checksum, err := cluster.WritePeers(dir, peers)
		if err == nil {
			_, err = fmt.Fprintf(env.Stdout, "Success! The node recovers with these members at its next start.\n"+
				"The checksum for -confirm-peers is %s\n", checksum)
		}
		return err
	})
}

func newRaftSetAside(env *process.Env) *cobra.Command {
	return dataDirCommand(env, &cobra.Command{
		Use: "set-aside", Args: cobra.NoArgs,
		Short: "Move the data of a stopped node aside, so that it starts anew",
		Long: "Move all files of a stopped node to set-aside/kept-N in its data directory, where they stay until you " +
			"delete them. At its next start, the node is admitted anew. First check that the cluster serves without it.",
	}, func(dir string, _ []string) error {
		kept, err := cluster.SetDataAside(dir)
		if err == nil {
			_, err = fmt.Fprintf(env.Stdout, "Success! The node starts anew. Its former data is in %s\n", kept)
		}
		return err
	})
}
