package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/server"
)

// newOperatorSealKey reads the key from a node's data directory, because no API exposes it.
func newOperatorSealKey(env *process.Env) *cobra.Command {
	var dir string
	var config []string
	c := &cobra.Command{Use: "seal-key", Short: "Print the seal key of the cluster from a node's data directory",
		Args: cobra.NoArgs, RunE: func(c *cobra.Command, _ []string) error {
			return server.UseSeal(config, env, func(keeper *seal.Keeper, configuredDir string) error {
				key, err := sealKeyOf(c.Context(), cmp.Or(dir, configuredDir), keeper)
				if err == nil {
					_, err = fmt.Fprintln(env.Stdout, key.Text())
				}
				return explainSeal(err)
			})
		}}
	c.Long = "Print the key that encrypts the cluster's data keys. Snapshots contain it, encrypted, " +
		"only if the cluster has a seal or unseal keys; otherwise keep a copy in a safe place. " +
		"To restore a snapshot's encrypted data on another cluster, " +
		"set seal_key_file there before initializing that cluster."
	c.Flags().StringVar(&dir, "data-dir", "", "the data directory of a node")
	c.Flags().StringArrayVar(&config, "config", nil, sealConfigUsage)
	return c
}

func sealKeyOf(ctx context.Context, dir string, keeper *seal.Keeper) (seal.Key, error) {
	if dir == "" {
		return seal.Key{}, errors.New("-data-dir is needed: the path of the node's storage \"raft\"")
	}
	c, err := pki.Open(ctx, dir, keeper)
	switch {
	case err != nil:
		return seal.Key{}, err
	case c == nil:
		return seal.Key{}, fmt.Errorf("%s has no credentials.json: it is not the data directory of a node in a cluster",
			dir)
	}
	return c.Bundle.SealKey, nil
}

func newOperatorSealStatus(env *process.Env) *cobra.Command {
	c := clientCommand(env, "seal-status", "Show the seal key's ID and the seal of each node",
		cobra.NoArgs, func(s *session, _ []string) error {
			s.allowReadBack()
			a, err := s.get("reading the seals", "sys/grove/seal")
			if err := s.printSeals(a, err); err != nil || a.Data()["archive_pending"] != true {
				return err
			}
			return process.Exit(2, errors.New("the archive has not confirmed the seal: see `grove operator archive status`"))
		})
	c.Long = "Show which seal encrypts the keys of each node, and which one opens snapshots. " +
		"A change of the seal is complete when every node is done. " +
		"The exit code is 2 while an archive may not open with the present key service or unseal keys."
	return c
}

func newOperatorRotateSealKey(env *process.Env) *cobra.Command {
	var revokeBatchTokens bool
	var ignoreArchive ignoreArchiveFlag
	c := clientCommand(env, "rotate-seal-key", "Replace the seal key, which encrypts the data keys",
		cobra.NoArgs, func(s *session, _ []string) error {
			s.allowReadBack()
			body := ignoreArchive.addTo(map[string]any{"revoke_batch_tokens": revokeBatchTokens})
			return s.printSeals(s.post("rotating the seal key", "sys/grove/rotate-seal-key", body))
		})
	ignoreArchive.register(c)
	c.Flags().BoolVar(&revokeBatchTokens, "revoke-batch-tokens", false,
		"end all present batch tokens, so that an earlier copy of a data directory cannot forge any")
	c.Long = "Replace the seal key on all nodes, and add a data key. Without -revoke-batch-tokens, " +
		"clients are not affected. Every node must be running, and must reach its key service. " +
		"Afterwards no former seal opens a node. " +
		"Without a seal or unseal keys, save the new key afterwards with `grove operator seal-key`."
	return c
}

// printSeals prints a response of sys/grove/seal, or returns err if it is not nil.
func (s *session) printSeals(a *client.Response, err error) error {
	if err != nil {
		return err
	}
	if !s.print.ForHumans() {
		return s.print.Response(a)
	}
	data := a.Data()
	rows := []output.Row{
		{Key: "Seal Key ID", Value: data["seal_key_id"]},
		{Key: "Rotated", Value: orNone(data["rotation_time"])},
		{Key: "Snapshot Seal", Value: orNone(data["snapshot_seal"])},
		{Key: "Snapshot Unseal Threshold", Value: data["snapshot_unseal_threshold"]},
		{Key: "All Nodes Protected", Value: data["protected"]},
	}
	nodes, _ := data["nodes"].([]any)
	for _, n := range nodes {
		node, _ := n.(map[string]any)
		rows = append(rows, output.Row{Key: "Node " + output.Text(node["node_id"]), Value: describeNodeSeal(node)})
	}
	return s.print.Object(data, rows)
}

func describeNodeSeal(node map[string]any) string {
	stored := output.Text(orNone(node["stored"]))
	var notes string
	if node["differs"] == true {
		notes = "; differs from the other members"
	}
	if former, _ := node["former"].(string); former != "" {
		notes += "; former seals: " + output.Text(former)
	}
	switch {
	case node["reachable"] != true:
		return "unknown: the node does not answer"
	case node["pending"] != "":
		return fmt.Sprintf("%s, pending: %s", stored, output.Text(node["pending"])) + notes
	case node["failure"] != nil && node["failure"] != "":
		return fmt.Sprintf("%s, failing: %s", stored, output.Text(node["failure"])) + notes
	}
	return stored + ", done" + notes
}

// sealConfigUsage describes the flag of commands that read a sealed data directory.
const sealConfigUsage = "the configuration of the node, which is needed if it has a seal; repeatable"

// explainSeal adds a hint to the error about a sealed file.
func explainSeal(err error) error {
	if errors.Is(err, seal.ErrNeedsUnsealKeys) {
		return fmt.Errorf("%w: they open snapshots without the seal key, "+
			"and give a root token after `grove operator generate-root -init`", err)
	}
	if errors.Is(err, seal.ErrNoService) {
		return fmt.Errorf("%w: name the node's configuration with -config", err)
	}
	return err
}
