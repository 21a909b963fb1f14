package seal

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/s3test"
	"github.com/tokengrove/grove/test/transittest"
)

// startSites returns a primary and its standby, each with one node.
func startSites(t *testing.T) (store *s3test.Server, a, b *cluster) {
	store, a, b = s3test.Start(t), start(t, 1), startHeir(t)
	keys := e2etest.UnsealKeysIn(a.WantOutput(a.Nodes[0], 0, "", "operator", "rekey", "-key-shares=1"))
	a.Write(archiveRoutes+"config", s3Archive(store, map[string]any{"has_standby": true}))
	b.Write(standbyRoutes+"follow", s3Archive(store, map[string]any{"unseal_keys": keys}))
	a.AwaitShipped()
	return store, a, b
}

// newRoot generates a root token at the first node.
func (c *cluster) newRoot() string {
	c.T.Helper()
	out := c.WantOutput(c.Nodes[0], 0, "Root token: ", "operator", "generate-root", "-config="+c.Nodes[0].Config())
	_, rest, _ := strings.Cut(out, "Root token: ")
	return strings.Fields(rest)[0]
}

func TestOnlyAGeneratedRootTokenOperatesAPrimaryThatHasStopped(t *testing.T) {
	t.Parallel()
	store, c := s3test.Start(t), start(t, 1)
	nd := c.Nodes[0]
	c.Write(archiveRoutes+"config", s3Archive(store, map[string]any{"has_standby": true}))
	c.AwaitStatus(200, nd, "GET", "auth/token/lookup-self", c.Root, nil)
	store.Down.Store(true)
	early := c.newRoot()
	c.Write(archiveRoutes+"config", map[string]any{"stop_after": 10, "force": true})
	c.AwaitStatus(503, nd, "GET", "auth/token/lookup-self", c.Root, nil)
	release, revoked := map[string]any{"has_standby": false}, c.newRoot()
	c.Expect(200, nd, "POST", standbyRoutes+"revoke-roots", revoked, map[string]any{"tokens": "self"})
	c.Expect(403, nd, "POST", archiveRoutes+"config", revoked, release)
	for _, old := range []string{c.Root, early} {
		c.Expect(503, nd, "POST", archiveRoutes+"config", old, release)
	}
	c.WantOutput(nd, 0, "emergency root token", "operator", "generate-root", "-data-dir="+nd.Data())
	c.Root = c.newRoot()
	c.Write(archiveRoutes+"config", release)
	c.AwaitStatus(200, nd, "GET", "auth/token/lookup-self", c.Root, nil)
	c.Expect(400, nd, "POST", standbyRoutes+"revoke-roots", c.Root, map[string]any{"tokens": "others"})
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
			a.Write(standbyRoutes+"demote", nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			store, a, b := startSites(t)
			stop(t, store, a)
			emergency := a.newRoot()
			a.Expect(200, a.Nodes[0], "GET", archiveRoutes+"config", emergency, nil)
			store.Down.Store(false)
			store.RefusedUploads.Store(nil)
			a.Await("the archive", func() bool {
				status := a.Expect(200, a.Nodes[0], "GET", archiveRoutes+"status", a.Root, nil)
				return dataField(status, "lag_seconds") == "0" || dataField(status, "demoted") == "true"
			})
			b.Write(standbyRoutes+"promote", nil)
			b.Expect(200, b.Nodes[0], "GET", "auth/token/lookup-self", a.Root, nil)
			b.Expect(403, b.Nodes[0], "GET", "auth/token/lookup-self", emergency, nil)
			a.Expect(200, a.Nodes[0], "POST", standbyRoutes+"revoke-roots", emergency, map[string]any{"tokens": "self"})
		})
	}
}

func TestAStandbyRevokesTheRootTokensOfItsSite(t *testing.T) {
	t.Parallel()
	_, a, b := startSites(t)
	atA, atB, config := a.Nodes[0], b.Nodes[0], archiveRoutes+"config"
	first, leaked := b.Root, b.newRoot()
	b.Root = b.newRoot()
	b.Expect(400, atB, "POST", standbyRoutes+"revoke-roots", b.Root, map[string]any{"tokens": ""})
	b.WantOutput(atB, 2, "wraps no response", "operator", "standby", "revoke-roots", "-wrap-ttl=1m")
	b.WantOutput(atB, 0, "2", "operator", "standby", "revoke-roots")
	b.Expect(403, atB, "GET", config, first, nil)
	b.Expect(403, atB, "GET", config, leaked, nil)
	b.WantOutput(atB, 0, "1", "operator", "standby", "revoke-roots", "-self")
	b.Expect(403, atB, "GET", config, b.Root, nil)

	// A former primary keeps the tokens that its successor has.
	a.WantOutput(atA, 0, "", "operator", "standby", "demote")
	leaked = a.newRoot()
	a.WantOutput(atA, 2, "revoke it at the cluster that serves", "operator", "standby", "revoke-roots", "-self")
	r := a.Expect(200, atA, "POST", standbyRoutes+"revoke-roots", a.Root, map[string]any{"tokens": "others"})
	if !strings.Contains(r.Raw, "NOT REVOKED (1)") {
		t.Errorf("got %s, want a warning that counts the token of the caller", r.Raw)
	}
	a.Expect(403, atA, "GET", config, leaked, nil)
	a.WantOutput(atA, 0, "nothing", "operator", "standby", "promote")
	a.Expect(403, atA, "GET", "auth/token/lookup-self", leaked, nil)
}

func TestAStandbyThatHasRestoredASnapshotRevokesItsRootTokensToo(t *testing.T) {
	t.Parallel()
	store, a, b := s3test.Start(t), start(t, 1), startHeir(t)
	atB, backup := b.Nodes[0], filepath.Join(t.TempDir(), "backup")
	keys := e2etest.UnsealKeysIn(a.WantOutput(a.Nodes[0], 0, "", "operator", "rekey", "-key-shares=1"))
	a.Write(archiveRoutes+"config", s3Archive(store, map[string]any{}))
	leaked := b.Create(atB, b.Root, map[string]any{"no_parent": true})
	b.WantOutput(atB, 0, "", "operator", "raft", "snapshot", "save", backup)
	b.WantOutput(atB, 0, "", "operator", "raft", "snapshot", "restore", backup)
	b.Write(standbyRoutes+"follow", s3Archive(store, map[string]any{"unseal_keys": keys}))
	b.WantOutput(atB, 0, "", "operator", "standby", "revoke-roots")
	b.Expect(403, atB, "POST", standbyRoutes+"promote", leaked, nil)
}

func TestAStandbyNoticesSharedRootTokensInAnArchiveThatItCannotReadToTheEnd(t *testing.T) {
	t.Parallel()
	store, primary, standby := s3test.Start(t), start(t, 1), start(t, 1)
	atPrimary, atStandby, backup := primary.Nodes[0], standby.Nodes[0], filepath.Join(t.TempDir(), "backup")
	standbyKeys := e2etest.UnsealKeysIn(standby.WantOutput(atStandby, 0, "", "operator", "rekey", "-key-shares=1"))
	standby.WantOutput(atStandby, 0, "", "operator", "raft", "snapshot", "save", backup)
	keys := e2etest.UnsealKeysIn(primary.WantOutput(atPrimary, 0, "", "operator", "rekey", "-key-shares=1"))
	primary.Write(archiveRoutes+"config", s3Archive(store, map[string]any{}))
	standby.Write(standbyRoutes+"follow", s3Archive(store, map[string]any{"unseal_keys": keys}))
	standby.Kill()
	primary.WantOutput(atPrimary, 0, "", "operator", "raft", "snapshot", "restore", "-force", backup)
	primary.Root = standby.Root
	primary.WantOutput(atPrimary, 0, "", "operator", "unseal", standbyKeys[0])
	primary.WantOutput(atPrimary, 0, "", "operator", "rekey", "-key-shares=1")
	primary.WantOutput(atPrimary, 0, "", "operator", "rotate-seal-key")
	standby.Restart(atStandby)
	standby.AwaitStatus(200, atStandby, "GET", archiveRoutes+"status", standby.Root, nil)
	standby.Expect(403, atStandby, "POST", standbyRoutes+"promote", standby.Root, map[string]any{"force": true})
	r := standby.Expect(200, atStandby, "POST", standbyRoutes+"revoke-roots", standby.newRoot(), map[string]any{"tokens": "others"})
	if !strings.Contains(r.Raw, "NOT REVOKED (1)") {
		t.Errorf("got %s, want a warning that the primary has the token too", r.Raw)
	}
}

// A standby that has started from older disks has no record of its snapshots, so none is saved here.
func TestWithoutTheArchiveAStandbyDistrustsItsEarlierRootTokens(t *testing.T) {
	t.Parallel()
	store, primary, standby := s3test.Start(t), start(t, 1), startHeir(t)
	atStandby, config := standby.Nodes[0], archiveRoutes+"config"
	keys := e2etest.UnsealKeysIn(primary.WantOutput(primary.Nodes[0], 0, "", "operator", "rekey", "-key-shares=1"))
	primary.Write(config, s3Archive(store, map[string]any{}))
	r := standby.Expect(200, atStandby, "POST", standbyRoutes+"follow", standby.Root, s3Archive(store, map[string]any{"unseal_keys": keys}))
	if !strings.Contains(r.Raw, "generate-root") {
		t.Errorf("got %s, want a warning that the token needs the archive", r.Raw)
	}
	standby.Expect(200, atStandby, "GET", config, standby.Root, nil)

	// The standby cannot know whether a snapshot of it has filled the primary since.
	store.Down.Store(true)
	force := map[string]any{"force": true}
	standby.Expect(403, atStandby, "POST", standbyRoutes+"promote", standby.Root, force)
	standby.Expect(200, atStandby, "POST", standbyRoutes+"promote", standby.newRoot(), force)
}

func TestAStandbyDistrustsOnceSharedRootTokensUnderAnotherPrimary(t *testing.T) {
	t.Parallel()
	service := transittest.Start(t)
	first, second, standby := start(t, 1, service.Block(false)), start(t, 1, service.Block(false)), start(t, 1, service.Block(false))
	atStandby, backup := standby.Nodes[0], filepath.Join(t.TempDir(), "backup")
	standby.WantOutput(atStandby, 0, "", "operator", "raft", "snapshot", "save", backup)
	first.WantOutput(first.Nodes[0], 0, "", "operator", "raft", "snapshot", "restore", "-force", backup)
	first.Root = standby.Root
	for _, primary := range []*cluster{first, second} {
		store := s3test.Start(t)
		primary.Write(archiveRoutes+"config", s3Archive(store, map[string]any{}))
		standby.Write(standbyRoutes+"follow", s3Archive(store, map[string]any{}))
	}
	standby.Expect(403, atStandby, "POST", standbyRoutes+"promote", standby.Root, nil)
	standby.Expect(200, atStandby, "POST", standbyRoutes+"revoke-roots", standby.newRoot(), map[string]any{"tokens": "others"})
	standby.Expect(403, atStandby, "GET", archiveRoutes+"config", standby.Root, nil)
}

func TestAStandbyDistrustsRootTokensThatThePrimaryHasHadUnseen(t *testing.T) {
	t.Parallel()
	service, store, dir := transittest.Start(t), s3test.Start(t), t.TempDir()
	primary, standby := start(t, 1, service.Block(false)), start(t, 1, service.Block(false))
	atPrimary, atStandby, firstRoot := primary.Nodes[0], standby.Nodes[0], primary.Root
	for name, c := range map[string]*cluster{"primary": primary, "standby": standby} {
		c.WantOutput(c.Nodes[0], 0, "", "operator", "raft", "snapshot", "save", filepath.Join(dir, name))
	}
	primary.WantOutput(atPrimary, 0, "", "operator", "raft", "snapshot", "restore", "-force", filepath.Join(dir, "standby"))
	primary.Root = primary.newRoot()
	primary.Write("auth/token/revoke", map[string]any{"token": standby.Root})
	primary.WantOutput(atPrimary, 0, "", "operator", "raft", "snapshot", "restore", "-force", filepath.Join(dir, "primary"))
	primary.Root = firstRoot
	primary.Write(archiveRoutes+"config", s3Archive(store, map[string]any{}))
	standby.Write(standbyRoutes+"follow", s3Archive(store, map[string]any{}))
	standby.Expect(403, atStandby, "POST", standbyRoutes+"promote", standby.Root, nil)
	standby.Expect(200, atStandby, "POST", standbyRoutes+"promote", standby.newRoot(), nil)
}

func TestAStandbyWhoseSnapshotHasFilledThePrimarySharesItsRootTokens(t *testing.T) {
	t.Parallel()
	store, old, primary := s3test.Start(t), start(t, 1), start(t, 1)
	atOld, backup := old.Nodes[0], filepath.Join(t.TempDir(), "backup")
	roots := map[string]string{}
	for _, fate := range []string{"kept", "locked", "reused"} {
		roots[fate] = old.Create(atOld, old.Root, map[string]any{"id": "root-" + fate, "meta": map[string]any{"fate": fate}})
	}
	keys := e2etest.UnsealKeysIn(old.WantOutput(atOld, 0, "", "operator", "rekey", "-key-shares=1"))
	old.WantOutput(atOld, 0, "", "operator", "raft", "snapshot", "save", backup)
	primary.WantOutput(primary.Nodes[0], 0, "", "operator", "raft", "snapshot", "restore", "-force", backup)
	primary.Root = old.Root
	primary.WantOutput(primary.Nodes[0], 0, "", "operator", "unseal", keys[0])
	primary.WantOutput(primary.Nodes[0], 0, "", "token", "lock", "leak", `-filter=meta.fate == "locked"`)
	primary.Write("auth/token/revoke", map[string]any{"token": roots["reused"]})
	primary.Create(primary.Nodes[0], primary.Root, map[string]any{"id": roots["reused"], "policies": []string{"default"}})
	primary.Write(archiveRoutes+"config", s3Archive(store, map[string]any{}))
	old.Write(standbyRoutes+"follow", s3Archive(store, map[string]any{"unseal_keys": keys}))

	for fate, status := range map[string]int{"kept": 200, "locked": 403, "reused": 403} {
		old.Expect(status, atOld, "GET", archiveRoutes+"config", roots[fate], nil)
	}
	primary.WantOutput(primary.Nodes[0], 0, "", "token", "unlock", "leak")
	old.AwaitStatus(200, atOld, "GET", archiveRoutes+"config", roots["locked"], nil)
	old.WantOutput(atOld, 0, "NOT REVOKED (3)", "operator", "standby", "revoke-roots")
	store.Down.Store(true)
	old.Expect(403, atOld, "DELETE", archiveRoutes+"config?force=true", roots["kept"], nil)
}
