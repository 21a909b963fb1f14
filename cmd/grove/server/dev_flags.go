package server

import (
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tokengrove/grove/cmd/grove/process"
)

// devFlags are the flags of a development cluster.
type devFlags struct {
	dev, devThreeNodes, devHA     bool
	devTransactional, devAutoSeal bool
	devNodes                      int
	devRoot, devListen, devData   string
	devKVv1, devNoKV              bool
	devLeasedKV, devConsul        bool
	devNoStoreToken               bool
	devTLS                        bool
	devCertDir                    string
	devHosts                      []string
	devPlugins                    string
	devPluginInit                 bool
}

func (f *devFlags) register(c *cobra.Command) {
	fl := c.Flags()
	fl.BoolVar(&f.dev, "dev", false, "run an initialized development cluster on loopback")
	fl.IntVar(&f.devNodes, "dev-nodes", 1, "number of nodes in a development cluster: 1, 3 or 5")
	fl.StringVar(&f.devRoot, "dev-root-token-id", "",
		"root token of a development cluster, also VAULT_DEV_ROOT_TOKEN_ID (default a random one)")
	fl.StringVar(&f.devListen, "dev-listen-address", "", "API address of the first node; "+
		"each further node adds 10 to the port; also VAULT_DEV_LISTEN_ADDRESS (default 127.0.0.1:8200)")
	fl.BoolVar(&f.devKVv1, "dev-kv-v1", false,
		"mount secret/ of a new development cluster with KV version 1 instead of 2; implies -dev")
	fl.BoolVar(&f.devNoKV, "dev-no-kv", false, "do not mount secret/ in a new development cluster; implies -dev")
	fl.BoolVar(&f.devNoStoreToken, "dev-no-store-token", false, "do not store the root token in ~/.vault-token")
	fl.StringVar(&f.devData, "dev-data", "", "keep the state of a development cluster in this folder")
	fl.BoolVar(&f.devTLS, "dev-tls", false, "run a development cluster with TLS and a new certificate authority")
	fl.StringVar(&f.devCertDir, "dev-tls-cert-dir", "", "folder for the files of -dev-tls (default a temporary one)")
	fl.StringSliceVar(&f.devHosts, "dev-tls-san", nil,
		"further name or address in the certificate of -dev-tls; repeatable")
	fl.BoolVar(&f.devThreeNodes, "dev-three-node", false, "the same as -dev -dev-nodes=3")
	fl.BoolVar(&f.devHA, "dev-ha", false, "the same as -dev: every node can be part of a cluster")
	fl.BoolVar(&f.devTransactional, "dev-transactional", false, "the same as -dev: every write is atomic")
	fl.BoolVar(&f.devLeasedKV, "dev-leased-kv", false, "the same as -dev -dev-kv-v1: KV secrets have no leases")
	fl.BoolVar(&f.devConsul, "dev-consul", false, "the same as -dev: Grove stores nothing in Consul")
	fl.BoolVar(&f.devAutoSeal, "dev-auto-seal", false,
		"the same as -dev, which unseals itself; it has an unseal key in place of a recovery key")
	fl.StringVar(&f.devPlugins, "dev-plugin-dir", "", "plugin directory of a development cluster, whose files are registered")
	fl.BoolVar(&f.devPluginInit, "dev-plugin-init", true, "register the files of -dev-plugin-dir under their names")
	for _, u := range unsupportedDevFlags {
		if u.off == "false" {
			fl.Bool(u.name, false, "not supported: "+u.advice)
		} else {
			fl.String(u.name, u.off, "not supported: "+u.advice)
		}
		fl.Lookup(u.name).Hidden = true
	}
}

// unsupportedDevFlags are the flags of Vault and OpenBao that a development cluster cannot honor. off
// is the value that asks for nothing.
var unsupportedDevFlags = []struct{ name, off, advice string }{
	{"dev-four-cluster", "false", "a development server runs one cluster; -dev-nodes=3 gives it several nodes"},
	{"dev-skip-init", "false", `a development cluster is always initialized; use -config with storage "inmem"`},
	{"dev-latency", "0", "Grove cannot delay its storage; omit the flag"},
	{"dev-latency-jitter", "0", "Grove cannot delay its storage; omit the flag"},
	{"dev-cluster-json", "", "set -dev-listen-address and -dev-root-token-id, or read both from the output"},
}

func refuseUnsupportedDevFlags(fl *pflag.FlagSet) error {
	for _, u := range unsupportedDevFlags {
		if fl.Lookup(u.name).Value.String() != u.off {
			return fmt.Errorf("-%s is not supported: %s", u.name, u.advice)
		}
	}
	return nil
}

// wantDev reports whether the flags ask for a development cluster. As in Vault, some imply -dev.
func (f *serverFlags) wantDev(env *process.Env) bool {
	if f.devLeasedKV {
		fmt.Fprintln(env.Stderr, "Warning: -dev-leased-kv mounts KV version 1, whose secrets have no leases in Grove")
	}
	if f.dev || f.devTLS || f.devThreeNodes || f.devHA || f.devAutoSeal || f.devLeasedKV || f.devConsul {
		return true
	}
	if !f.devKVv1 && !f.devNoKV && !f.devTransactional {
		return false
	}
	// A node with data may have one of these flags by mistake, and must not come back empty.
	if c, _, err := readConfig(f.config, env); err == nil && c.Storage != nil {
		fmt.Fprintln(env.Stderr, "Warning: a node with a storage block ignores -dev-kv-v1, -dev-no-kv and "+
			"-dev-transactional: add -dev for a development cluster")
		return false
	}
	return true
}
