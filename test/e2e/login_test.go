package e2e

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/hashicorp/vault/api/auth/approle"
	"github.com/hashicorp/vault/api/auth/kubernetes"
	"github.com/hashicorp/vault/api/auth/userpass"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/testservices"
)

// loginCluster is a cluster with login methods, and Vault's client helper for each method.
type loginCluster struct {
	*cluster
	methods map[string]api.AuthMethod
}

// startWithLogins enables approle, userpass and kubernetes, with the given TTLs for their tokens.
func startWithLogins(t *testing.T, ttl, maxTTL string) *loginCluster {
	t.Helper()
	c := start(t, 3)
	pods := testservices.NewKubernetes(t)
	for _, kind := range []string{"approle", "userpass", "kubernetes"} {
		c.Write("sys/auth/"+kind, map[string]any{"type": kind})
	}
	c.Write("auth/approle/role/r", map[string]any{"token_ttl": ttl, "token_max_ttl": maxTTL, "role_id": "rid"})
	secret := c.Write("auth/approle/role/r/secret-id", nil)
	c.Write("auth/userpass/users/bob", map[string]any{"token_ttl": ttl, "token_max_ttl": maxTTL, "password": "pw"})
	c.Write("auth/kubernetes/config", map[string]any{
		"kubernetes_host": pods.URL, "kubernetes_ca_cert": pods.CA, "token_reviewer_jwt": testservices.Reviewer, "pem_keys": []string{pods.PublicKey()},
	})
	c.Write("auth/kubernetes/role/web", map[string]any{
		"token_ttl": ttl, "token_max_ttl": maxTTL, "bound_service_account_names": "web-*", "bound_service_account_namespaces": "prod", "audience": "grove",
	})
	jwt := pods.Issue(testservices.Account{Namespace: "prod", Name: "web-1", UID: "u-1", Audience: "grove"}, time.Now())

	r := &loginCluster{c, map[string]api.AuthMethod{}}
	add := func(name string, m api.AuthMethod, err error) {
		if err != nil {
			t.Fatal(err)
		}
		r.methods[name] = m
	}
	byRole, err := approle.NewAppRoleAuth("rid", &approle.SecretID{FromString: secret.Text("data", "secret_id")})
	add("approle", byRole, err)
	byName, err := userpass.NewUserpassAuth("bob", &userpass.Password{FromString: "pw"})
	add("userpass", byName, err)
	byPod, err := kubernetes.NewKubernetesAuth("web", kubernetes.WithServiceAccountToken(jwt))
	add("kubernetes", byPod, err)
	return r
}

// login logs in at a node by a method, with a public client of its own.
func (r *loginCluster) login(nd *grovetest.Node, method string) (*api.Client, *api.Secret) {
	r.T.Helper()
	cl := e2etest.VaultClient(r.T, nd.URL, "")
	cl.SetMaxRetries(2) // the default
	s, err := cl.Auth().Login(context.Background(), r.methods[method])
	if err != nil {
		r.T.Fatalf("login by %s at %s: %v", method, nd.Name, err)
	}
	return cl, s
}

// TestPublicClientLogsIn: the reference's client and its helpers for login methods, unchanged,
// against each node.
func TestPublicClientLogsIn(t *testing.T) {
	t.Parallel()
	r := startWithLogins(t, "5m", "1h")
	for _, nd := range r.Nodes {
		for method := range r.methods {
			cl, got := r.login(nd, method)
			if got.Auth.LeaseDuration != 300 || !got.Auth.Renewable || got.Auth.Accessor == "" {
				t.Errorf("login by %s at %s: %+v", method, nd.Name, got.Auth)
			}
			if _, err := cl.Auth().Token().LookupSelf(); err != nil {
				t.Errorf("lookup of a token by %s at %s: %v", method, nd.Name, err)
			}
			if _, err := cl.Auth().Token().RenewSelf(0); err != nil {
				t.Errorf("renewing a token by %s at %s: %v", method, nd.Name, err)
			}
		}
	}
}

// TestLifetimeWatcher lets the watcher of Vault's client renew tokens on each node. The watcher
// ends near the maximum TTL, after which every node refuses the token.
func TestLifetimeWatcher(t *testing.T) {
	t.Parallel()
	// The watcher renews at once, and then over six seconds before the expiry. The rest is too short for a
	// third renewal, which would have less time to spare.
	const ttl, maxTTL = 25 * time.Second, 28 * time.Second
	r := startWithLogins(t, ttl.String(), maxTTL.String())
	type watch struct {
		nd     *grovetest.Node
		method string
		cl     *api.Client
		w      *api.LifetimeWatcher
		from   time.Time
	}
	var all []watch
	for _, nd := range r.Nodes {
		for method := range r.methods {
			from := time.Now()
			cl, s := r.login(nd, method)
			w, err := cl.NewLifetimeWatcher(&api.LifetimeWatcherInput{Secret: s, RenewBuffer: 100, RenewBehavior: api.RenewBehaviorErrorOnErrors})
			if err != nil {
				t.Fatal(err)
			}
			go w.Start()
			defer w.Stop()
			all = append(all, watch{nd, method, cl, w, from})
		}
	}
	for _, x := range all {
		select {
		case err := <-x.w.DoneCh():
			// A renewal in the last second is refused, as in the reference; of TTLs as short as
			// these the watcher may try one.
			if err != nil && !strings.Contains(err.Error(), "past the max TTL") {
				t.Errorf("%s at %s: the watcher ends with %v", x.method, x.nd.Name, err)
			}
		case <-time.After(time.Until(x.from.Add(maxTTL + 30*time.Second))):
			t.Errorf("%s at %s: the watcher did not say in time that the token is over", x.method, x.nd.Name)
		}
		renewed := 0
		for len(x.w.RenewCh()) > 0 {
			if s := (<-x.w.RenewCh()).Secret; s.Auth.LeaseDuration > int(ttl.Seconds()) || s.Auth.ClientToken != x.cl.Token() {
				t.Errorf("%s at %s: renewed to %+v", x.method, x.nd.Name, s.Auth)
			}
			renewed++
		}
		if renewed < 2 {
			t.Errorf("%s at %s: renewed %d times, want 2 or more", x.method, x.nd.Name, renewed)
		}
	}
	for _, x := range all {
		for _, nd := range r.Nodes {
			r.AwaitStatus(403, nd, "GET", "auth/token/lookup-self", x.cl.Token(), nil)
			if age := time.Since(x.from); age < maxTTL-time.Second {
				t.Errorf("%s at %s: the token was dead after %s", x.method, nd.Name, age)
			}
		}
	}
}
