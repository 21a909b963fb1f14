package cli

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// initFlags are the flags of `grove operator init`.
type initFlags struct {
	status            bool
	shares, threshold int
}

func newOperatorInit(env *process.Env) *cobra.Command {
	f := &initFlags{}
	c := clientCommand(env, "init", "Make a new cluster of the node", cobra.NoArgs, f.run)
	fl := c.Flags()
	fl.BoolVar(&f.status, "status", false, "only say whether it was done: exit code 0 if so, 2 if not")
	fl.IntVarP(&f.shares, "key-shares", "n", 1, "accepted for scripts; there are no unseal keys")
	fl.IntVarP(&f.threshold, "key-threshold", "t", 1, "accepted for scripts; there are no unseal keys")
	for _, name := range []string{"recovery-shares", "recovery-threshold", "stored-shares"} {
		fl.Int(name, 0, "accepted for scripts; there are no such keys")
	}
	return c
}

func (f *initFlags) run(s *session, _ []string) error {
	if f.status {
		return s.initStatus()
	}
	a, err := s.put("initializing", "sys/init", map[string]any{"secret_shares": f.shares, "secret_threshold": f.threshold})
	if err != nil {
		return err
	}
	root := a.Fields["root_token"]
	if !s.print.ForHumans() { // field names of Vault's CLI
		return s.print.Object(map[string]any{
			"root_token": root, "unseal_keys_b64": a.Fields["keys_base64"], "unseal_keys_hex": a.Fields["keys"],
			"unseal_shares": f.shares, "unseal_threshold": f.threshold,
			"recovery_keys_b64": []any{}, "recovery_keys_hex": []any{}, "recovery_keys_shares": 0, "recovery_keys_threshold": 0,
		}, nil)
	}
	return s.printLine("Initial Root Token: %v\n\nThe cluster is initialized. Grove is never sealed: there are no unseal keys. Keep the root\ntoken in a safe place: it is shown only this once.", root)
}

// initStatus exits with 1 on errors, because 2 means "not initialized".
func (s *session) initStatus() error {
	a, err := s.get("checking init status", "sys/init")
	var exit *process.ExitError
	if errors.As(err, &exit) {
		return process.Exit(1, exit.Err)
	}
	if err != nil {
		return err
	}
	done, _ := a.Fields["initialized"].(bool)
	switch {
	case !s.print.ForHumans():
		err = s.print.Object(map[string]any{"Initialized": done}, nil) // Vault's field name
	case done:
		err = s.printLine("Vault is initialized")
	default:
		err = s.printLine("Vault is not initialized")
	}
	if err != nil || done {
		return err
	}
	return process.Exit(2, nil)
}

func newOperatorMembers(env *process.Env) *cobra.Command {
	return clientCommand(env, "members", "Show the nodes of the cluster", cobra.NoArgs, func(s *session, _ []string) error {
		a, err := s.get("reading HA status", "sys/ha-status")
		if err != nil {
			return err
		}
		if !s.print.ForHumans() {
			return s.print.Object(map[string]any{"nodes": a.Data()["nodes"]}, nil)
		}
		return s.printColumns(a.Data()["nodes"], []column{
			{"Host Name", "hostname"}, {"API Address", "api_address"}, {"Cluster Address", "cluster_address"}, {"Active Node", "active_node"}, {"Version", "version"},
		})
	})
}

func newOperatorStepDown(env *process.Env) *cobra.Command {
	return clientCommand(env, "step-down", "Make the leader hand over", cobra.NoArgs, func(s *session, _ []string) error {
		if _, err := s.put("stepping down", "sys/step-down", nil); err != nil {
			return err
		}
		return s.printLine("Success! Stepped down: %s", s.client.Addr)
	})
}

func newOperatorCheck(env *process.Env) *cobra.Command {
	var last bool
	c := clientCommand(env, "check", "Compare and verify the state of all nodes", cobra.NoArgs, func(s *session, _ []string) error {
		method := http.MethodPost
		if last {
			method = http.MethodGet
		}
		return s.checkReplicas(method)
	})
	c.Long = "Have all nodes hash their state at one index of the log and compare, and verify every invariant of each. A node that differs from the majority " +
		"stops. Exit code 2 unless all nodes are ok. The leader compares by itself, too (state_check_interval)."
	c.Flags().BoolVar(&last, "last", false, "only say what the leader found when it last compared by itself")
	return c
}

func (s *session) checkReplicas(method string) error {
	s.client.DisableTimeout() // the server limits the duration
	a, err := s.do(request{action: "checking the replicas", method: method, path: "sys/grove/check"})
	if err != nil {
		return err
	}
	if !s.print.ForHumans() {
		err = s.print.Response(a)
	} else {
		err = s.printColumns(a.Data()["nodes"], []column{{"Node", "node_id"}, {"Index", "index"}, {"State Hash", "state_hash"}, {"State", "state"}, {"Error", "error"}})
	}
	if ok, _ := a.Data()["ok"].(bool); !ok && err == nil {
		return process.Exit(2, nil)
	}
	return err
}

func newOperatorJoinToken(env *process.Env) *cobra.Command {
	var ttl string
	c := clientCommand(env, "join-token", "Make a token that lets one node into the cluster", cobra.NoArgs, func(s *session, _ []string) error {
		body := map[string]any{}
		if ttl != "" {
			body["ttl"] = ttl
		}
		a, err := s.do(request{action: "making a join token", method: http.MethodPost, path: "sys/grove/join-token", body: body})
		if err != nil {
			return err
		}
		if !s.print.ForHumans() {
			return s.print.Response(a)
		}
		return s.printLine("Join token: %v\n\nIt lets one node in, until %v. On that node:\n\n  grove operator raft join -join-token=- ADDRESS-OF-A-MEMBER\n\nor join_token in its configuration, beside retry_join.", a.Data()["join_token"], a.Data()["expire_time"])
	})
	c.Flags().StringVar(&ttl, "ttl", "", "how long it may be used: 1h, 90s (default 1h)")
	return c
}

// newOperatorSealKey reads the key from a node's data directory, because no API exposes it.
func newOperatorSealKey(env *process.Env) *cobra.Command {
	var dir string
	c := &cobra.Command{Use: "seal-key", Short: "Print the seal key of the cluster from a node's data directory", Args: cobra.NoArgs, RunE: func(*cobra.Command, []string) error {
		if dir == "" {
			return errors.New("-data-dir is needed: the path of the node's storage \"raft\"")
		}
		key, err := sealKeyOf(dir)
		if err != nil {
			return err
		}
		_, err = fmt.Fprintln(env.Stdout, key.Text())
		return err
	}}
	c.Long = "Print the key under which the cluster's data keys are sealed. It is in no snapshot: keep a copy in a safe place beside the snapshots, and give it to " +
		"another cluster with seal_key_file before that is initialized, so that what a snapshot holds sealed can be read there."
	c.Flags().StringVar(&dir, "data-dir", "", "the data directory of a node")
	return c
}

func sealKeyOf(dir string) (seal.Key, error) {
	c, err := pki.Load(dir)
	switch {
	case err != nil:
		return seal.Key{}, err
	case c == nil:
		return seal.Key{}, fmt.Errorf("%s has no credentials.json: it is not the data directory of a node in a cluster", dir)
	}
	return c.Bundle.SealKey, nil
}
