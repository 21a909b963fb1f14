package e2e

import (
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/s3test"
)

// startSites returns a primary and its standby, each with one node.
func startSites(t *testing.T) (store *s3test.Server, a, b *cluster) {
	store, a, b = s3test.Start(t), start(t, 1), startHeir(t)
	keys := keysIn(a.wantOutput(a.Nodes[0], 0, "", "operator", "rekey", "-key-shares=1"))
	a.write(archiveRoutes+"config", s3Archive(store, map[string]any{"has_standby": true}))
	b.write(standbyRoutes+"follow", s3Archive(store, map[string]any{"unseal_keys": keys}))
	a.awaitShipped()
	return store, a, b
}

// newRoot generates a root token at the first node.
func (c *cluster) newRoot() string {
	c.t.Helper()
	root, errors := c.generateRoot(c.Nodes[0])
	if errors != "" {
		c.t.Fatal(errors)
	}
	return strings.TrimSpace(root)
}

func TestOnlyAGeneratedRootTokenOperatesAPrimaryThatHasStopped(t *testing.T) {
	t.Parallel()
	store, c := s3test.Start(t), start(t, 1)
	nd := c.Nodes[0]
	c.write(archiveRoutes+"config", s3Archive(store, map[string]any{"has_standby": true}))
	c.awaitStatus(200, nd, "GET", "auth/token/lookup-self", c.Root, nil)
	store.Down.Store(true)
	early := c.newRoot()
	c.write(archiveRoutes+"config", map[string]any{"stop_after": 10})
	c.awaitStatus(503, nd, "GET", "auth/token/lookup-self", c.Root, nil)
	release, revoked := map[string]any{"has_standby": false}, c.newRoot()
	c.expect(200, nd, "POST", standbyRoutes+"revoke-roots", revoked, map[string]any{"self": true})
	c.expect(403, nd, "POST", archiveRoutes+"config", revoked, release)
	for _, old := range []string{c.Root, early} {
		c.expect(503, nd, "POST", archiveRoutes+"config", old, release)
	}
	c.Root = c.newRoot()
	c.write(archiveRoutes+"config", release)
	c.awaitStatus(200, nd, "GET", "auth/token/lookup-self", c.Root, nil)
	c.expect(400, nd, "POST", standbyRoutes+"revoke-roots", c.Root, nil)
}

// A successor could revoke such a token, and the old site would go on trusting it.
func TestASuccessorLacksTheEmergencyRootThatTheArchiveHas(t *testing.T) {
	t.Parallel()
	for name, stop := range map[string]func(*testing.T, *s3test.Server, *cluster){
		"a primary that cannot read the archive": func(t *testing.T, store *s3test.Server, a *cluster) {
			store.Down.Store(true)
			a.Kill()
			if err := a.Nodes[0].Start(); err != nil {
				t.Fatal(err)
			}
			a.awaitArchive("error", "503")
		},
		"a demotion that waits for the store": func(_ *testing.T, store *s3test.Server, a *cluster) {
			store.RefusedUploads.Store(new("/log/"))
			a.write(standbyRoutes+"demote", nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			store, a, b := startSites(t)
			stop(t, store, a)
			emergency := a.newRoot()
			a.expect(200, a.Nodes[0], "GET", archiveRoutes+"config", emergency, nil)
			store.Down.Store(false)
			store.RefusedUploads.Store(nil)
			a.await("the archive", func() bool {
				status := a.expect(200, a.Nodes[0], "GET", archiveRoutes+"status", a.Root, nil)
				return dataField(status, "lag_seconds") == "0" || dataField(status, "demoted") == "true"
			})
			b.write(standbyRoutes+"promote", nil)
			b.expect(200, b.Nodes[0], "GET", "auth/token/lookup-self", a.Root, nil)
			b.expect(403, b.Nodes[0], "GET", "auth/token/lookup-self", emergency, nil)
		})
	}
}

func TestAStandbyRevokesTheRootTokensOfItsSite(t *testing.T) {
	t.Parallel()
	_, a, b := startSites(t)
	atA, atB, config := a.Nodes[0], b.Nodes[0], archiveRoutes+"config"
	first, leaked := b.Root, b.newRoot()
	b.Root = b.newRoot()
	b.wantOutput(atB, 0, "2", "operator", "standby", "revoke-roots")
	b.expect(403, atB, "GET", config, first, nil)
	b.expect(403, atB, "GET", config, leaked, nil)
	b.wantOutput(atB, 0, "1", "operator", "standby", "revoke-roots", "-self")
	b.expect(403, atB, "GET", config, b.Root, nil)

	// A former primary keeps the tokens that its successor has.
	a.wantOutput(atA, 0, "", "operator", "standby", "demote")
	leaked = a.newRoot()
	a.wantOutput(atA, 2, "revoke it there", "operator", "standby", "revoke-roots", "-self")
	if r := a.expect(200, atA, "POST", standbyRoutes+"revoke-roots", a.Root, nil); !strings.Contains(r.Raw, "NOT REVOKED (1)") {
		t.Errorf("got %s, want a warning that counts the token of the caller", r.Raw)
	}
	a.expect(403, atA, "GET", config, leaked, nil)
	a.wantOutput(atA, 0, "nothing", "operator", "standby", "promote")
	a.expect(403, atA, "GET", "auth/token/lookup-self", leaked, nil)
}
