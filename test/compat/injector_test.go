package compat

import (
	"encoding/base64"
	"fmt"
	"testing"
)

// The command and the configuration have the form that vault-k8s gives to its containers. The method
// is AppRole, because the container has no API of Kubernetes.
const (
	injectorCommand = "echo ${VAULT_CONFIG?} | base64 -d > $HOME/config.json && vault agent -config=$HOME/config.json"
	injectorConfig  = `{"auto_auth":{"method":{"type":"approle","mount_path":"auth/approle","config":{"role":"shop",
	"role_id_file_path":"/vault/data/role","secret_id_file_path":"/vault/data/secret","remove_secret_id_file_after_reading":"false"}},
	"sink":[{"type":"file","config":{"path":"%[2]s/.vault-token"}}]},
	"exit_after_auth":%[1]t,"pid_file":"%[2]s/.pid","vault":{"address":"http://127.0.0.1:8200"},
	"template":[{"destination":"/vault/secrets/shop","left_delimiter":"{{","right_delimiter":"}}","perms":"0440",
	"contents":"{{ with secret \"secret/shop\" }}{{ range $k, $v := .Data }}{{ $k }}: {{ $v }}\n{{ end }}{{ end }}",
	"command":"pkill -HUP not-yet-started"}],
	"listener":[{"type":"tcp","address":"127.0.0.1:8100","tls_disable":true,"agent_api":{"enable_quit":true}}],
	"cache":{"use_auto_auth_token":"true","persist":{"type":"kubernetes","path":"/vault/agent-cache"}},
	"template_config":{"exit_on_retry_failure":true}}`
)

func TestProxyRunsUnderTheNameOfVault(t *testing.T) {
	c := start(t, nil)
	c.await(healthy)
	c.sh(`vault kv put secret/shop greeting=hello
		vault token create -field=token >/vault/data/token
		echo 'auto_auth { method "token_file" { config { token_file_path = "/vault/data/token" } } }
			api_proxy { use_auto_auth_token = true }
			listener "tcp" { address = "127.0.0.1:8100", tls_disable = true, proxy_api { enable_quit = true } }' >/vault/data/proxy.hcl`)
	c.docker("exec", "--detach", c.id, "vault", "proxy", "-config=/vault/data/proxy.hcl", "-address=http://127.0.0.1:8200")
	c.await("curl -fs http://127.0.0.1:8100/v1/secret/data/shop | grep hello")
	c.sh("curl -fs -X POST http://127.0.0.1:8100/proxy/v1/quit")
}

func TestAgentRunsWithTheArgumentsOfTheInjector(t *testing.T) {
	c := start(t, nil)
	c.await(healthy)
	c.sh(`vault kv put secret/shop greeting=hello
		echo 'path "secret/data/shop" { capabilities = ["read"] }' | vault policy write shop -
		vault auth enable approle
		vault write auth/approle/role/shop token_policies=shop role_id=shop
		echo shop >/vault/data/role
		vault write -f -field=secret_id auth/approle/role/shop/secret-id >/vault/data/secret`)
	inject := func(isInit bool) {
		config := base64.StdEncoding.EncodeToString(fmt.Appendf(nil, injectorConfig, isInit, c.sh("echo ~vault")))
		c.docker("exec", fmt.Sprint("--detach=", !isInit), "--user=100:1000", "-e", "VAULT_CONFIG="+config,
			"-e", "VAULT_LOG_LEVEL=info", "-e", "VAULT_LOG_FORMAT=standard", c.id, "/bin/sh", "-ec", injectorCommand)
	}
	inject(true)
	c.want("head -1 /vault/secrets/shop; stat -c %a /vault/secrets/shop", "data: map[greeting:hello]\n440")

	inject(false)
	c.await("curl -fs http://127.0.0.1:8100/v1/secret/data/shop | grep hello")
	c.sh("/bin/sleep 0 && /bin/vault token revoke -address=http://127.0.0.1:8200 -self") // the hook preStop
	c.sh("test -s ~vault/.pid; curl -fs -X POST http://127.0.0.1:8100/agent/v1/quit")
	c.await("test ! -e ~vault/.pid")
}
