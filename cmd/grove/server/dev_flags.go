package server

import "github.com/spf13/cobra"

// devFlags are the flags of a development cluster.
type devFlags struct {
	dev, devThreeNodes, devHA   bool
	devNodes                    int
	devRoot, devListen, devData string
	devKVv1, devNoKV            bool
	devNoStoreToken             bool
	devTLS                      bool
	devCertDir                  string
	devHosts                    []string
	devPlugins                  string
	devPluginInit               bool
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
		"mount secret/ of a new development cluster with KV version 1 instead of 2")
	fl.BoolVar(&f.devNoKV, "dev-no-kv", false, "do not mount secret/ in a new development cluster")
	fl.BoolVar(&f.devNoStoreToken, "dev-no-store-token", false, "do not store the root token in ~/.vault-token")
	fl.StringVar(&f.devData, "dev-data", "", "keep the state of a development cluster in this folder")
	fl.BoolVar(&f.devTLS, "dev-tls", false, "run a development cluster with TLS and a new certificate authority")
	fl.StringVar(&f.devCertDir, "dev-tls-cert-dir", "", "folder for the files of -dev-tls (default a temporary one)")
	fl.StringSliceVar(&f.devHosts, "dev-tls-san", nil,
		"further name or address in the certificate of -dev-tls; repeatable")
	fl.BoolVar(&f.devThreeNodes, "dev-three-node", false, "the same as -dev -dev-nodes=3")
	fl.BoolVar(&f.devHA, "dev-ha", false, "the same as -dev: every node can be part of a cluster")
	fl.Bool("dev-transactional", false, "ignored, accepted for Vault compatibility")
	fl.StringVar(&f.devPlugins, "dev-plugin-dir", "", "plugin directory of a development cluster, whose files are registered")
	fl.BoolVar(&f.devPluginInit, "dev-plugin-init", true, "register the files of -dev-plugin-dir under their names")
}

// wantDev reports whether the flags ask for a development cluster. As in Vault, some imply -dev.
func (f *devFlags) wantDev() bool { return f.dev || f.devTLS || f.devThreeNodes || f.devHA }
