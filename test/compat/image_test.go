package compat

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// Scripts that run in a container.
const (
	healthy    = "wget -q --spider http://localhost:8200/v1/sys/health"
	answers    = "wget -q -O /dev/null http://127.0.0.1:8200/v1/sys/seal-status"
	serverUser = "stat -c %u:%g /proc/$(pidof vault bao)"
	initialize = "vault operator init -key-shares=1 -key-threshold=1 >/vault/data/init"
	unseal     = `vault operator unseal "$(awk '/Unseal Key 1:/ {print $4}' /vault/data/init)"
		vault login "$(awk '/Initial Root Token:/ {print $4}' /vault/data/init)"`
	storeSecret = "vault secrets enable -path=secret kv-v2; vault kv put secret/shop greeting=hello"
	readSecret  = "bao kv get -field=greeting secret/shop"
)

const listener = `listener "tcp" {
  address     = "0.0.0.0:8200"
  tls_disable = 1
}
`

func TestDefaultIsADevelopmentServer(t *testing.T) {
	c := start(t, []string{"--cap-add=IPC_LOCK", "-e", "VAULT_DEV_ROOT_TOKEN_ID=first"})
	c.await(healthy)
	c.sh("vault kv put secret/shop greeting=hello") // without a login
	c.want(readSecret, "hello")
	c.want(serverUser, "100:1000")
	c.want("vault version | cut -d' ' -f1", "Grove")
	c.sh(`netstat -ltn | grep -E '(:::|0\.0\.0\.0:)8200'`)
	c.sh("cd /usr/share/doc; ls grove/copyright busybox-static/copyright tini/copyright libc6/copyright")
	c.sh("grep -q 'BEGIN CERTIFICATE' /etc/ssl/certs/ca-certificates.crt")
	if !strings.Contains(c.log(), "\nRoot Token: first\n") {
		t.Error("the log lacks the line with the root token")
	}
}

func TestUsualHealthChecksWork(t *testing.T) {
	c := start(t, nil, "server", "-dev-tls")
	const url = " https://localhost:8200/v1/sys/seal-status"
	c.await("wget --no-check-certificate --no-verbose --tries=1 --spider --proxy off" + url)
	c.sh("wget --no-check-certificate -q -T 60 -O- " + url + " | grep -q sealed")
	c.want("wget -q --timeout=60 -O- "+url+" || echo not trusted", "not trusted")
	c.sh("nc -z localhost 8200; pgrep vault; nohup getent passwd vault")
}

func TestUsualToolsOfSetUpScriptsWork(t *testing.T) {
	c := start(t, nil, "server", "-dev-tls")
	const url = " https://localhost:8200/v1/sys/health"
	c.await("curl -fsk" + url)
	c.want("curl -fsk"+url+` | jq '.version | test("grove")'`, "true")
	c.want("apk add --no-cache --virtual .tools curl jq && echo included", "included")
	c.want("{ apk add curl python3 2>&1 && echo installed; } | grep -oE 'install: .*|^installed'", "install: python3")
	c.want("curl -s"+url+" || echo $?", "60") // not trusted
	c.sh(`cd /tmp; su-exec vault ssh-keygen -q -t ed25519 -N '' -f id; ssh-keygen -l -f id.pub
		openssl req -x509 -newkey ed25519 -nodes -keyout ca.key -subj /CN=CA -out ca.pem
		openssl req -new -newkey ed25519 -nodes -keyout web.key -subj /CN=web -config /etc/ssl/openssl.cnf -out web.csr
		openssl x509 -req -in web.csr -CA ca.pem -CAkey ca.key | openssl verify -CAfile ca.pem
		openssl x509 -in ca.pem -text | grep CA:TRUE`)
}

// Entry points of set-ups call the programs that the original entry point calls.
func TestOwnEntryPointDropsRoot(t *testing.T) {
	scripts := folder(t, map[string]string{"start": `#!/usr/bin/dumb-init /bin/sh
		set -e
		install -d -o vault /data
		test "$(su-exec 4711:12 sh -c 'echo $(id -u):$(id -G)')" = 4711:12
		test "$(su-exec vault printenv HOME)" = ~vault
		exec dumb-init -- su-exec vault:vault vault server -dev`})
	if err := os.Chmod(filepath.Join(scripts, "start"), 0o755); err != nil {
		t.Fatal(err)
	}
	c := start(t, []string{"-v", scripts + ":/scripts:ro", "--entrypoint=/scripts/start"})
	c.await(healthy)
	c.want(serverUser, "100:1000")
	c.docker("stop", c.id)
	c.wantExit("0")
}

func TestScriptBehindAProxyFindsKeysByTheirLine(t *testing.T) {
	config := `storage "inmem" {}
		listener "tcp" { address = "0.0.0.0:8200", tls_disable = 1, x_forwarded_for_authorized_addrs = "10.0.0.0/8" }`
	c := start(t, []string{"-e", "VAULT_LOCAL_CONFIG=" + config}, "server")
	c.await(answers)
	c.sh(`vault operator init -key-shares=3 -key-threshold=2 >/vault/data/init
		head -2 /vault/data/init | cut -d' ' -f4 | xargs -n1 vault operator unseal
		vault login "$(grep -i 'root token' /vault/data/init | cut -d' ' -f4)"
		test "$(vault print token)" = "$(sed -n 5p /vault/data/init | cut -d' ' -f4)"`)
	c.want("vault operator rotate -field=term", "2")
}

func TestDevelopmentServerStartsInARestrictedContainer(t *testing.T) {
	for name, options := range map[string][]string{
		"read-only, without capabilities": {"--read-only", "--cap-drop=ALL"},
		"a user without a name":           {"--user=4711:0"},
		"the user of OpenBao's image":     {"--user=openbao", "--cap-drop=ALL"},
	} {
		t.Run(name, func(t *testing.T) {
			c := start(t, append(options, "-e", "BAO_DEV_ROOT_TOKEN_ID=first"), "server", "-dev")
			c.await(healthy)
			c.sh("BAO_TOKEN=first bao kv put secret/shop greeting=hello")
		})
	}
}

func TestFileStorageFromAVariableKeepsASecret(t *testing.T) {
	config := `{"backend": {"file": {"path": "/vault/file"}}, "api_addr": "http://vault.invalid:8200", "mistyped": 1,
		"listener": [{"tcp": {"address": "0.0.0.0:8200", "tls_disable": true}}], "default_lease_ttl": "168h"}`
	data := folder(t, map[string]string{"setup.sh": ""})
	c := start(t, []string{"-e", "VAULT_LOCAL_CONFIG=" + config, "-v", data + ":/vault/file"}, "server")
	c.await(answers)
	c.sh(initialize)
	c.sh(unseal)
	c.sh(storeSecret)
	c.sh("vault audit enable file file_path=/vault/logs/audit.log")
	c.sh("! vault audit enable -path=other file file_path=/vault/config/audit.json")
	c.restart()
	c.await(answers)
	c.want("vault status >/dev/null || echo $?", "2") // sealed
	c.sh(unseal)
	c.want(readSecret, "hello")
	c.sh("grep -q secret/data/shop /vault/logs/audit.log")
	c.want("stat -c %a /vault/file/setup.sh", "644")
}

func TestFileStorageGrowsIntoACluster(t *testing.T) {
	first := listener + `storage "file" { path = "/vault/file" }`
	second := strings.Replace(listener, "8200", "8300", 1) + `storage "raft" { path = "/openbao/file" } seal "shamir" {}`
	config := folder(t, map[string]string{"first.hcl": first, "second.conf": second})
	c := start(t, []string{"-v", config + ":/vault/config"}, "server")
	c.await(answers)
	c.sh(initialize)
	c.sh(unseal)
	c.sh(storeSecret)
	c.sh(`sed -i 's/"file"/"raft"/' /vault/config/first.hcl`)
	c.restart()
	c.await(answers)
	c.sh(unseal)

	const atSecond = "export VAULT_ADDR=http://127.0.0.1:8300; "
	c.docker("exec", "-d", c.id, "vault", "server", "-config=/vault/config/second.conf")
	c.await(atSecond + "vault read sys/seal-status")
	c.sh(atSecond + "vault operator raft join http://127.0.0.1:8200; " + unseal)
	c.want(atSecond+readSecret, "hello")
}

func TestScriptKeepsItsFilesInTheFolderOfRaft(t *testing.T) {
	config := listener + `storage "raft" { path = "/vault/data" } cluster_addr = "http://mistyped.invalid:8201"`
	c := start(t, []string{"-e", "VAULT_LOCAL_CONFIG=" + config}, "server")
	c.await(answers)
	c.sh("mkdir /vault/data/scripts; touch /vault/data/scripts/a /vault/data/keys")
	c.sh(initialize)
	c.sh(unseal)
	c.sh(storeSecret)
	c.restart()
	c.await(answers)
	c.want("vault status >/dev/null || echo $?", "2") // sealed
	c.sh(unseal)
	c.want(readSecret, "hello")
	c.want("stat -c %a /vault/data/raft.db", "600")

	// A file of another user stops the start only if the server cannot read it.
	c.sh("chown root /vault/data/credentials.json; chmod 644 /vault/data/credentials.json")
	c.restart()
	c.await(answers)
	c.sh(unseal)
	c.want(readSecret, "hello")
	c.sh("chown root /vault/data/credentials.json; chmod 600 /vault/data/credentials.json") // unsealing replaces it
	c.restart()
	c.wantExit("1")
}

func TestConfigurationThatIsNamedTwiceCountsOnce(t *testing.T) {
	config := folder(t, map[string]string{"server.hcl": listener + `storage "inmem" {}`})
	c := start(t, []string{"-v", config + ":/openbao/config:ro"}, "server", "-config=/openbao/config/server.hcl")
	c.await(answers)
	c.sh(initialize)
	c.sh(unseal)
	c.sh(storeSecret)
}

// The charts of Vault and OpenBao start the server in a shell, and stop it by its name.
func TestServerOfAChartStopsByItsName(t *testing.T) {
	config := folder(t, map[string]string{"values.hcl": listener + `storage "raft" { path = "/openbao/data" }`})
	c := start(t, []string{"--user=100:1000", "-v", config + ":/openbao/config:ro", "--entrypoint=/bin/sh"}, "-ec",
		`sed -E 's|0.0.0.0|[::]|' /openbao/config/values.hcl >/vault/data/server.hcl
		/usr/local/bin/docker-entrypoint.sh bao server -config=/vault/data/server.hcl`)
	c.await(answers)
	c.want("bao status >/dev/null || echo $?", "2")
	c.sh(initialize)
	c.sh(unseal)
	c.sh("bao status -tls-skip-verify")
	c.docker("exec", "-d", c.id, "sh", "-c", "kill -SIGTERM $(pidof bao)")
	c.wantExit("0")
}

func TestDataOfAnotherServerIsNotTouched(t *testing.T) {
	data := folder(t, map[string]string{"core/_keyring": "{}"})
	config := "BAO_LOCAL_CONFIG=" + listener + `storage "file" { path = "/openbao/file" }`
	c := start(t, []string{"-e", config, "-v", data + ":/openbao/file"}, "server")
	c.wantExit("1")
	if !strings.Contains(c.log(), "grove migrate") {
		t.Error("the error does not name the migration")
	}
	entries, _ := os.ReadDir(data)
	st, err := os.Stat(filepath.Join(data, "core/_keyring"))
	if err != nil || len(entries) != 1 || st.Mode() != 0o644 || st.Sys().(*syscall.Stat_t).Uid != 0 {
		t.Errorf("the folder has changed: %v, %+v, %v", entries, st, err)
	}
}

func TestEntryPointTellsCommandsApart(t *testing.T) {
	for name, test := range map[string]struct {
		command    []string
		want, code string
	}{
		"a flag":     {[]string{"-version"}, "Grove v", "0"},
		"a command":  {[]string{"login", "-help"}, "grove login", "0"},
		"a program":  {[]string{"echo", "two  words"}, "two  words", "0"},
		"the server": {[]string{"server", "-log-level=two  words", "-dev"}, `"two  words"`, "1"},
	} {
		t.Run(name, func(t *testing.T) {
			c := start(t, nil, test.command...)
			c.wantExit(test.code)
			if !strings.Contains(c.log(), test.want) {
				t.Errorf("the output lacks %q", test.want)
			}
		})
	}
}

func TestInterfaceGivesTheAddress(t *testing.T) {
	c := start(t, []string{"-e", "VAULT_REDIRECT_INTERFACE=lo", "-e", "VAULT_REDIRECT_ADDR=https://0.0.0.0:8443"})
	c.await(healthy)
	c.want("vault read -field=leader_address sys/leader", "https://127.0.0.1:8443")
}
