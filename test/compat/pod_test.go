package compat

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/poll"
	"github.com/tokengrove/grove/test/testservices"
)

// podConfig is the configuration that vault-k8s writes with the annotation agent-cache-enable. That of the
// init container differs from the sidecar's only in exit_after_auth.
const podConfig = `{"auto_auth":{"method":{"type":"kubernetes","mount_path":"auth/kubernetes",
	"config":{"role":"shop","token_path":"/var/run/secrets/kubernetes.io/serviceaccount/token"}},
	"sink":[{"type":"file","config":{"path":"%[4]s/.vault-token"}}]},
	"exit_after_auth":%[1]t,"pid_file":"%[4]s/.pid","vault":{"address":"http://%[2]s"},
	"template":[{"destination":"/vault/secrets/database","left_delimiter":"{{","right_delimiter":"}}",
	"contents":"{{ with secret \"database/creds/shop\" }}{{ .Data.username }} {{ .Data.password }}{{ end }}"}],
	"listener":[{"type":"tcp","address":"%[3]s","tls_disable":true}],
	"cache":{"use_auto_auth_token":"true","persist":{"type":"kubernetes","path":"/vault/agent-cache"}},
	"template_config":{"exit_on_retry_failure":true}}`

// podSetUp configures the server. It takes the URL and the authority of Kubernetes, the reviewer's token,
// the URL, user and password of PostgreSQL, and the TTLs of the token and of the user.
const podSetUp = `vault auth enable kubernetes
	vault write auth/kubernetes/config kubernetes_host='%s' kubernetes_ca_cert='%s' token_reviewer_jwt='%s'
	vault secrets enable database
	vault write database/config/db plugin_name=postgresql-database-plugin allowed_roles=shop \
		connection_url='%s' username='%s' password='%s'
	echo 'path "database/creds/shop" { capabilities = ["read"] }' | vault policy write shop -
	vault write auth/kubernetes/role/shop bound_service_account_names=shop bound_service_account_namespaces=shop \
		audience=grove token_policies=shop token_ttl=%s
	vault write database/roles/shop db_name=db default_ttl=%s max_ttl=1h \
		creation_statements="CREATE ROLE \"{{name}}\" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'"`

// The token must be renewed several times too, but is not the first to expire while no agent runs.
// Docker must restart the sidecar within the user's TTL, and needs over five seconds on a busy machine.
const userTTL, tokenTTL = 10 * time.Second, 40 * time.Second

// pod has the containers that the injector adds, and the volume that they share with the application.
type pod struct {
	initContainer, sidecar *container
	secrets                string
}

// An application that reads its user once depends on the sidecar to renew what the init container has
// obtained. It opens a connection for each query, and never retries.
func TestPodKeepsItsFirstDatabaseUser(t *testing.T) {
	needImage(t)
	db := testservices.NewPostgreSQL(t)
	p := createPod(t, db)
	p.initContainer.docker("start", "--attach", p.initContainer.id)
	p.sidecar.docker("start", p.sidecar.id)
	started, login := time.Now(), p.readLogin(t)
	user, password, _ := strings.Cut(login, " ")

	ctx, stop := context.WithTimeout(t.Context(), 10*userTTL)
	defer stop()
	failure := make(chan error, 1)
	go func() { failure <- keepQuerying(ctx, db, user, password) }()
	select {
	case err := <-failure:
		t.Fatalf("the application fails after %s: %v", time.Since(started), err)
	case <-time.After(5 * userTTL):
	}

	// Right after a renewal, Docker has a whole TTL for the restart.
	expiry := func() int {
		return db.Count("SELECT extract(epoch FROM rolvaliduntil)::bigint FROM pg_roles WHERE rolname = $1", user)
	}
	before := expiry()
	poll.Until(t, "the sidecar renews the user", func() bool { return expiry() > before })
	p.sidecar.docker("kill", "--signal=KILL", p.sidecar.id)
	p.sidecar.wantExit("137")
	p.sidecar.docker("start", p.sidecar.id)

	if err := <-failure; err != nil {
		t.Fatalf("the application fails after %s, with a restarted sidecar: %v", time.Since(started), err)
	}
	if users, isSame := db.Roles("v-"), p.readLogin(t) == login; users != 1 || !isSame {
		t.Errorf("got %d users and an unchanged file: %t, want 1 and true", users, isSame)
	}
}

// createPod also starts and configures a server. The containers of the pod have not started yet.
func createPod(t *testing.T, db *testservices.PostgreSQL) pod {
	port, err := freeport.Get(4) // three for the development server, and one for the agent's listener
	if err != nil {
		t.Fatal(err)
	}
	address, listener := fmt.Sprint("127.0.0.1:", port), fmt.Sprint("127.0.0.1:", port+3)
	kubernetes := testservices.NewKubernetes(t)
	account := testservices.Account{Namespace: "shop", Name: "shop", UID: "1", Audience: "grove"}
	accountVolume := folder(t, map[string]string{"token": kubernetes.Issue(account, time.Now())})

	server := create(t, []string{"--network=host", "-e", "VAULT_ADDR=http://" + address, "-e", "VAULT_DEV_LISTEN_ADDRESS=" + address})
	server.docker("start", server.id)
	server.await("vault token lookup")
	server.sh(fmt.Sprintf(podSetUp, kubernetes.URL, kubernetes.CA, testservices.Reviewer,
		db.URL("{{username}}", "{{password}}"), db.Username, db.Password, tokenTTL, userTTL))

	secrets, cache, home := emptyDir(t), emptyDir(t), server.sh("echo ~vault")
	agent := func(isInit bool) *container {
		config := base64.StdEncoding.EncodeToString(fmt.Appendf(nil, podConfig, isInit, address, listener, home))
		return create(t, []string{
			"--network=host", "--user=100:1000", "--read-only", "--cap-drop=ALL", "--entrypoint=/bin/sh",
			"-e", "VAULT_CONFIG=" + config, "-e", "VAULT_LOG_LEVEL=info", "-e", "VAULT_LOG_FORMAT=standard",
			"-v", accountVolume + ":/var/run/secrets/kubernetes.io/serviceaccount:ro", "-v", emptyDir(t) + ":" + home,
			"-v", secrets + ":/vault/secrets", "-v", cache + ":/vault/agent-cache",
		}, "-ec", injectorCommand)
	}
	return pod{initContainer: agent(true), sidecar: agent(false), secrets: secrets}
}

// emptyDir returns a folder with the mode that Kubernetes gives to a volume of that name.
func emptyDir(t *testing.T) string {
	dir := folder(t, nil)
	if err := os.Chmod(dir, 0o777); err != nil {
		t.Fatal(err)
	}
	return dir
}

func (p pod) readLogin(t *testing.T) string {
	login, err := os.ReadFile(filepath.Join(p.secrets, "database"))
	if err != nil {
		t.Fatal(err)
	}
	return string(login)
}

// keepQuerying queries four times a second until ctx ends, and returns the first failure.
func keepQuerying(ctx context.Context, db *testservices.PostgreSQL, user, password string) error {
	query := func(ctx context.Context) error {
		conn, err := db.Login(ctx, user, password)
		if err != nil {
			return err
		}
		_, err = conn.Exec(ctx, "SELECT 1")
		return errors.Join(err, conn.Close(ctx))
	}
	for tick := time.Tick(250 * time.Millisecond); ctx.Err() == nil; <-tick {
		if err := query(context.WithoutCancel(ctx)); err != nil {
			return err
		}
	}
	return nil
}
