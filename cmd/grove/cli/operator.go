package cli

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// initFlags are the flags of `grove operator init`.
type initFlags struct {
	status           bool
	unseal, recovery *keySplitFlags

	unsealPGP, recoveryPGP, rootPGP *pgpFlag
}

func newOperatorInit(env *process.Env) *cobra.Command {
	f := &initFlags{}
	c := clientCommand(env, "init", "Initialize a new cluster on this node", cobra.NoArgs, f.run)
	fl := c.Flags()
	fl.BoolVar(&f.status, "status", false, "only report whether the node is initialized: exit code 0 if so, 2 if not")
	f.unseal = addKeySplitFlags(c, "key", "unseal keys", "n", "t")
	f.recovery = addKeySplitFlags(c, "recovery", "recovery keys (with a seal)", "", "")
	f.unsealPGP = addPGPKeysFlag(c, "pgp-keys", "unseal keys")
	f.recoveryPGP = addPGPKeysFlag(c, "recovery-pgp-keys", "recovery keys")
	f.rootPGP = addPGPKeyFlag(c, "root-token-pgp-key")
	fl.Int("stored-shares", 0, "ignored, accepted for Vault compatibility; no keys are stored")
	return c
}

func (f *initFlags) run(s *session, _ []string) error {
	if f.status {
		return s.initStatus()
	}
	shares, threshold := f.unseal.values()
	body := map[string]any{"secret_shares": shares, "secret_threshold": threshold}
	recoveryThreshold := threshold
	if hasShares, hasThreshold := f.recovery.given(); hasShares || hasThreshold || f.recoveryPGP.given() {
		shares, recoveryThreshold = f.recovery.values()
		body["recovery_shares"], body["recovery_threshold"] = shares, recoveryThreshold
	}
	// The cluster would count on keys that nobody has seen, and not warn that its backups need some.
	if field := s.print.Field; field != "" && !strings.HasSuffix(field, "_b64") && !strings.HasSuffix(field, "_hex") {
		if f.unsealPGP.given() || f.recoveryPGP.given() {
			return fmt.Errorf("-field=%s creates no keys that the PGP keys could encrypt: use -format=json", field)
		}
		body = map[string]any{"secret_shares": 0}
	} else if field != "" {
		if err := s.checkKeysField(field); err != nil {
			return err
		}
	}
	if err := errors.Join(f.unsealPGP.addTo(body), f.recoveryPGP.addTo(body), f.rootPGP.addTo(body)); err != nil {
		return err
	}
	a, err := s.put("initializing", "sys/init", body)
	switch {
	case err != nil:
		return err
	case !s.print.ForHumans():
		return s.print.Object(initObject(a.Fields, threshold, recoveryThreshold), nil)
	}
	token := fmt.Sprintf("Initial Root Token: %v", a.Fields["root_token"])
	var lists, notes string
	if keys, _ := a.Fields["keys_base64"].([]any); len(keys) > 0 {
		lists, notes = listKeys("Unseal", keys)+"\n", explainKeys(threshold, a.Fields["sealed_by_keys"] == true)+"\n\n"
	}
	if keys, _ := a.Fields["recovery_keys_base64"].([]any); len(keys) > 0 {
		lists += listKeys("Recovery", keys) + "\n"
		notes += explainKeys(recoveryThreshold, false) + "\n\n"
	}
	if f.unsealPGP.given() || f.recoveryPGP.given() || f.rootPGP.given() {
		notes += pgpNote + "\n\n"
	}
	// Scripts find the values by their line, or by words such as "root token" in any case. Those for
	// Vault expect the keys first, and those for earlier releases of Grove expect the token first.
	if s.env.IsDropIn() {
		return s.printLine("%s%s\n\n%sThe cluster is initialized. Keep this output in a safe place.",
			lists, token, notes)
	}
	return s.printLine("%s\n\n%s%s"+
		"The cluster is initialized. Keep the root token in a safe place: it is shown only this once.",
		token, lists, notes)
}

// checkKeysField refuses a field that would be empty, because init shows the keys only once.
func (s *session) checkKeysField(field string) error {
	a, err := s.client.Preparatory().Call(s.ctx, http.MethodGet, "sys/seal-status", nil, nil)
	if err != nil {
		return process.Exit(2, fmt.Errorf("reading the seal: %w", err))
	}
	keys := "unseal_keys"
	if a.Fields["recovery_seal"] == true {
		keys = "recovery_keys"
	}
	if field != keys+"_b64" && field != keys+"_hex" {
		return fmt.Errorf("-field=%s would discard the keys, which are shown only once: with the seal of this node, "+
			"want %s_b64 or %[2]s_hex", field, keys)
	}
	return nil
}

// initObject gives the response of sys/init the field names of Vault's command line.
func initObject(response map[string]any, threshold, recoveryThreshold int) map[string]any {
	out := map[string]any{
		"root_token": response["root_token"], "unseal_keys_b64": response["keys_base64"],
		"unseal_keys_hex": response["keys"],
		"unseal_shares":   1, "unseal_threshold": 1,
		"recovery_keys_b64": []any{}, "recovery_keys_hex": []any{}, "recovery_keys_shares": 0,
		"recovery_keys_threshold": 0,
	}
	if keys, _ := response["keys"].([]any); len(keys) > 0 {
		out["unseal_shares"], out["unseal_threshold"] = len(keys), threshold
	}
	if keys, _ := response["recovery_keys"].([]any); len(keys) > 0 {
		out["recovery_keys_hex"], out["recovery_keys_b64"] = keys, response["recovery_keys_base64"]
		out["recovery_keys_shares"], out["recovery_keys_threshold"] = len(keys), recoveryThreshold
	}
	if note, ok := response["note"]; ok {
		out["note"] = note
	}
	return out
}

// initStatus exits with 1 on errors, because 2 means "not initialized".
func (s *session) initStatus() error {
	a, err := s.get("checking init status", "sys/init")
	if exit, ok := errors.AsType[*process.ExitError](err); ok {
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
	return clientCommand(env, "members", "Show the nodes of the cluster",
		cobra.NoArgs, func(s *session, _ []string) error {
			a, err := s.get("reading HA status", "sys/ha-status")
			if err != nil {
				return err
			}
			if !s.print.ForHumans() {
				return s.print.Object(map[string]any{"nodes": a.Data()["nodes"]}, nil)
			}
			return s.printColumns(a.Data()["nodes"], []column{
				{"Host Name", "hostname"}, {"API Address", "api_address"}, {"Cluster Address", "cluster_address"},
				{"Active Node", "active_node"}, {"Version", "version"},
			})
		})
}

func newOperatorStepDown(env *process.Env) *cobra.Command {
	return clientCommand(env, "step-down", "Transfer leadership to another node",
		cobra.NoArgs, func(s *session, _ []string) error {
			if _, err := s.put("stepping down", "sys/step-down", nil); err != nil {
				return err
			}
			return s.printLine("Success! Stepped down: %s", s.client.Addr)
		})
}

func newOperatorCheck(env *process.Env) *cobra.Command {
	var last bool
	c := clientCommand(env, "check", "Compare and verify the state of all nodes",
		cobra.NoArgs, func(s *session, _ []string) error {
			method := http.MethodPost
			if last {
				method = http.MethodGet
			}
			return s.checkReplicas(method)
		})
	c.Long = "Compare the state hashes of all nodes at the same log index, and verify each node's invariants. " +
		"A node that differs from the majority " +
		"stops. The exit code is 2 unless all nodes pass. " +
		"The leader also compares the hashes periodically (state_check_interval)."
	c.Flags().BoolVar(&last, "last", false, "only show the result of the last periodic comparison")
	return c
}

func (s *session) checkReplicas(method string) error {
	if method != http.MethodGet {
		s.client.ExtendTimeout(rpc.CheckTimeout)
	}
	a, err := s.do(request{action: "checking the replicas", method: method, path: "sys/grove/check"})
	if err != nil {
		return err
	}
	if !s.print.ForHumans() {
		err = s.print.Response(a)
	} else {
		err = s.printColumns(a.Data()["nodes"], []column{
			{"Node", "node_id"}, {"Index", "index"}, {"State Hash", "state_hash"}, {"State", "state"},
			{"Error", "error"},
		})
	}
	if ok, _ := a.Data()["ok"].(bool); !ok && err == nil {
		return process.Exit(2, nil)
	}
	return err
}

func newOperatorJoinToken(env *process.Env) *cobra.Command {
	var ttl string
	c := clientCommand(env, "join-token", "Create a token that allows one node to join the cluster",
		cobra.NoArgs, func(s *session, _ []string) error {
			body := map[string]any{}
			if ttl != "" {
				body["ttl"] = ttl
			}
			a, err := s.post("creating a join token", "sys/grove/join-token", body)
			if err != nil {
				return err
			}
			if !s.print.ForHumans() {
				return s.print.Response(a)
			}
			return s.printLine("Join token: %v\n\nOne node can join with it until %v. On that node, run\n\n  grove "+
				"operator raft join -join-token=- ADDRESS-OF-A-MEMBER\n\nor set join_token and retry_join in "+
				"its configuration.", a.Data()["join_token"], a.Data()["expire_time"])
		})
	c.Flags().StringVar(&ttl, "ttl", "", "TTL of the join token, such as 90s (default 1h)")
	return c
}
