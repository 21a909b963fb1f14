package seal

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/poll"
	"github.com/tokengrove/grove/test/s3test"
	"github.com/tokengrove/grove/test/transittest"
)

const (
	archiveRoutes = "sys/storage/raft/archive/"
	standbyRoutes = "sys/storage/raft/standby/"
)

func s3Archive(store *s3test.Server, more map[string]any) map[string]any {
	for name, value := range s3Schedule(store, "site") {
		if name != "interval" && name != "retain" {
			more[name] = value
		}
	}
	return more
}

// dataField returns a field of any type as a text.
func dataField(r grovetest.Response, name string) string {
	data, _ := r.Body["data"].(map[string]any)
	return fmt.Sprint(data[name])
}

// awaitArchive waits until a field in the status of the archive contains a text.
func (c *cluster) awaitArchive(field, text string) {
	c.T.Helper()
	c.Await(field+" "+text, func() bool {
		status, _ := e2etest.Call(c.Nodes[0], "GET", archiveRoutes+"status", c.Root, nil)
		return status.Status == 200 && strings.Contains(dataField(status, field), text)
	})
}

// issueAndAwaitShipped returns a new token that needs no log entry, when the archive covers it.
func (c *cluster) issueAndAwaitShipped(issue func() string) string {
	c.T.Helper()
	lastIndex := func() string {
		return dataField(c.Expect(200, c.Nodes[0], "GET", archiveRoutes+"status", c.Root, nil), "last_index")
	}
	c.AwaitShipped()
	before, token := lastIndex(), issue()
	c.Await("an entry after the token", func() bool { return lastIndex() != before })
	c.AwaitShipped()
	return token
}

// openEventStream returns the body of a stream that has begun. It fails after the patience of the tests.
func openEventStream(t *testing.T, nd *grovetest.Node, token string) io.Reader {
	req, _ := http.NewRequest("GET", nd.URL+"/v1/sys/grove/events", nil) // the URL is valid
	req.Header.Set("X-Vault-Token", token)
	req.Header.Set("Accept", "text/event-stream")
	r, err := (&http.Client{Timeout: poll.Patience}).Do(req)
	if err != nil || r.StatusCode != http.StatusOK {
		t.Fatalf("opening a stream of events: %+v, %v", r, err)
	}
	t.Cleanup(func() { r.Body.Close() })
	return r.Body
}

func TestLosingASiteAndChangingBack(t *testing.T) {
	t.Parallel()
	store, a, b := s3test.Start(t), start(t, 1), start(t, 2)
	atA, atB := a.Nodes[0], b.Nodes[1]
	keysOfA := e2etest.UnsealKeysIn(a.WantOutput(atA, 0, "open a snapshot", "operator", "rekey"))
	keysOfB := e2etest.UnsealKeysIn(b.WantOutput(atB, 0, "open a snapshot", "operator", "rekey"))
	a.WantOutput(atA, 0, "", "secrets", "enable", "-path=secret", "kv-v2")
	a.Write("sys/policies/acl/admin", map[string]any{"policy": `path "*" { capabilities = ["read", "update", "sudo"] }`})
	admin := a.Create(atA, a.Root, map[string]any{"policies": []string{"admin"}})
	secondRoot := a.Create(atA, a.Root, map[string]any{"policies": []string{"root"}})
	batch := a.Create(atA, a.Root, map[string]any{"policies": []string{"admin"}, "type": "batch"})
	a.Write(archiveRoutes+"config", s3Archive(store, map[string]any{"has_standby": true}))

	a.Expect(403, atA, "POST", archiveRoutes+"config", admin, map[string]any{"take_over": true})
	a.Expect(400, atA, "POST", archiveRoutes+"config", a.Root, map[string]any{"has_standby": nil})
	a.Expect(403, atA, "POST", standbyRoutes+"follow", admin, nil)
	a.Expect(403, atA, "POST", standbyRoutes+"demote", admin, nil)
	b.Expect(400, atB, "POST", standbyRoutes+"follow", b.Root, s3Archive(store, map[string]any{"unseal_keys": keysOfA[:2]}))
	b.Write(standbyRoutes+"follow", s3Archive(store, map[string]any{"unseal_keys": keysOfA[:3]}))
	b.AwaitStatus(472, atB, "GET", "sys/health", "", nil)
	b.Expect(503, atB, "GET", "auth/token/lookup-self", b.Root, nil)
	b.Expect(503, atB, "GET", "sys/grove/authorize?path=a&operation=read", b.Root, nil)

	// A rotation locks the standby out until it gets keys again.
	a.WantOutput(atA, 0, "", "operator", "rotate-seal-key")
	a.WantOutput(atA, 0, "", "kv", "put", "secret/first", "value=first")
	a.AwaitShipped()
	b.awaitArchive("error", "no known key opens it")
	b.Expect(403, atB, "POST", standbyRoutes+"promote", b.Root, nil)
	b.Expect(400, atB, "POST", standbyRoutes+"promote", b.newRoot(), nil)
	b.Write(standbyRoutes+"follow", map[string]any{"unseal_keys": keysOfA[2:]})

	store.Down.Store(true)
	lost := a.Create(atA, a.Root, nil)
	a.Kill()
	store.Down.Store(false)
	b.WantOutput(atB, 0, "at most the last", "operator", "standby", "promote")
	b.Expect(403, atB, "GET", "auth/token/lookup-self", b.Root, nil)
	b.Root = a.Root
	b.wantSecrets(savedBackup{secrets: []string{"first"}})
	b.Expect(200, atB, "GET", "auth/token/lookup-self", batch, nil)
	b.Expect(403, atB, "GET", "auth/token/lookup-self", lost, nil)
	b.WantOutput(atB, 0, "", "kv", "put", "secret/second", "value=second")
	b.Write("auth/token/revoke", map[string]any{"token": secondRoot})
	b.AwaitShipped()

	// The old site returns while the store is down, and again after it has seen the claim.
	for _, want := range []string{"until it has read", "was replaced"} {
		store.Down.Store(true)
		a.Kill()
		if err := atA.Start(); err != nil {
			t.Fatal(err)
		}
		a.Await(want, func() bool {
			r, _ := e2etest.Call(atA, "POST", "auth/token/create", a.Root, nil)
			if r.Status == 200 {
				t.Fatal("the old primary has accepted a write")
			}
			return strings.Contains(r.Raw, want)
		})
		// No root token from before operates it, because it cannot read which ones are revoked.
		a.WantOutput(atA, 2, "generate-root", "operator", "rekey", "-ignore-archive")
		a.Expect(200, atA, "GET", archiveRoutes+"config", a.newRoot(), nil)
		store.Down.Store(false)
		a.awaitArchive("role", "replaced")
	}
	// Until it can read which root tokens are revoked, they can only give it the keys.
	a.awaitArchive("error", "standby follow -keys-file")
	a.Expect(403, atA, "GET", "sys/pprof/heap", secondRoot, nil)
	a.Expect(403, atA, "DELETE", archiveRoutes+"config?force=true", secondRoot, nil)
	a.Expect(403, atA, "POST", standbyRoutes+"promote", secondRoot, map[string]any{"force": true})
	a.Expect(403, atA, "POST", standbyRoutes+"follow", secondRoot, map[string]any{"storage_type": "local", "path_prefix": t.TempDir()})
	a.Expect(400, atA, "POST", standbyRoutes+"follow", secondRoot, map[string]any{"unseal_keys": keysOfA[:3]})
	if r := a.Expect(200, atA, "POST", standbyRoutes+"follow", a.Root, map[string]any{"unseal_keys": keysOfB[:3]}); !strings.Contains(r.Raw, "rotate-seal-key") {
		t.Errorf("got %s, want a warning that names the rotation", r.Raw)
	}
	a.Expect(403, atA, "GET", archiveRoutes+"status", secondRoot, nil)
	a.WantOutput(atA, 2, "rotate-seal-key", "operator", "standby", "status")
	a.WantOutput(atA, 0, "", "operator", "rotate-seal-key")
	a.WantOutput(atA, 0, "", "operator", "standby", "status")
	store.Down.Store(true)
	a.Expect(403, atA, "POST", standbyRoutes+"promote", a.Root, map[string]any{"force": true})
	store.Down.Store(false)
	a.Expect(200, atA, "GET", archiveRoutes+"status", admin, nil)
	a.Expect(403, atA, "POST", "sys/grove/join-token", admin, nil)
	a.Expect(400, atA, "DELETE", archiveRoutes+"config", a.Root, nil)

	b.WantOutput(atB, 0, "", "kv", "put", "secret/third", "value=third")
	events := openEventStream(t, atB, b.Root)
	b.WantOutput(atB, 0, "has every write", "operator", "standby", "demote")
	if _, err := io.Copy(io.Discard, events); err != nil {
		t.Errorf("a stream of events outlasts the demotion: %v", err)
	}
	a.WantOutput(atA, 0, "nothing", "operator", "standby", "promote")
	a.wantSecrets(savedBackup{secrets: []string{"first", "second", "third"}})
	a.Expect(403, atA, "GET", "auth/token/lookup-self", lost, nil)
	a.AwaitShipped()
	a.Kill()
	b.Kill()

	// Each site has kept its unseal keys, and those of the last primary open the archive.
	fresh := startHeir(t)
	fresh.Expect(400, fresh.Nodes[0], "POST", standbyRoutes+"follow", fresh.Root, s3Archive(store, map[string]any{"unseal_keys": keysOfB}))
	fresh.Write(standbyRoutes+"follow", s3Archive(store, map[string]any{"unseal_keys": keysOfA[1:4]}))
	fresh.Write(standbyRoutes+"promote", nil)
	fresh.Root = a.Root
	fresh.wantSecrets(savedBackup{secrets: []string{"first", "second", "third"}})
	for _, nd := range append(a.Nodes, b.Nodes...) {
		if log := cmdtest.ReadFile(t, nd.Log()); strings.Contains(log, s3test.SecretKey) || strings.Contains(log, keysOfA[2]) {
			t.Errorf("the log of %s has a key", nd.Name)
		}
	}
}

// startHeir starts a cluster with the unseal keys that a promotion needs.
func startHeir(t *testing.T) *cluster {
	c := start(t, 1)
	c.WantOutput(c.Nodes[0], 0, "", "operator", "rekey", "-key-shares=1")
	return c
}

// startWithStore starts a node that has the credentials of a store in its environment.
func startWithStore(t *testing.T, store *s3test.Server) *cluster {
	c := newCluster(t, 1)
	c.Nodes[0].Env = store.Environment()
	c.Restart(c.Nodes...)
	c.Initialize()
	return c
}

func TestArchiveGuide(t *testing.T) {
	t.Parallel()
	store := s3test.Start(t)
	p := startWithStore(t, store).OpenPage("docs/archive.md", "example-archive", store.Bucket, "eu-central-1", "us-east-1")
	p.Env = append(p.Env, store.Environment()...)
	p.Follow()
}

func TestStandbyGuide(t *testing.T) {
	t.Parallel()
	store := s3test.Start(t)
	a, b := startWithStore(t, store), startWithStore(t, store)
	p := a.OpenPage("docs/standby.md", "example-archive", store.Bucket, "eu-central-1", "us-east-1",
		"https://grove.a.example.com:8200", a.Nodes[0].URL, "https://grove.b.example.com:8200", b.Nodes[0].URL)
	p.Env = append(append(p.Env, store.Environment()...), "root_of_a="+a.Root, "root_of_b="+b.Root)
	keys := e2etest.UnsealKeysIn(a.WantOutput(a.Nodes[0], 0, "open a snapshot", "operator", "rekey"))
	p.WriteFile("keys-of-a.txt", strings.Join(keys[:3], "\n"))
	keys = e2etest.UnsealKeysIn(b.WantOutput(b.Nodes[0], 0, "open a snapshot", "operator", "rekey"))
	p.WriteFile("keys-of-b.txt", strings.Join(keys[:3], "\n"))
	p.Follow()
}

func TestAForcedPromotionThatIsCalledOffPlacesNoClaim(t *testing.T) {
	t.Parallel()
	store, a, b := s3test.Start(t), start(t, 1), start(t, 1)
	keys := e2etest.UnsealKeysIn(a.WantOutput(a.Nodes[0], 0, "", "operator", "rekey", "-key-shares=1"))
	a.Write(archiveRoutes+"config", s3Archive(store, map[string]any{}))
	b.WantOutput(b.Nodes[0], 0, "", "operator", "rekey")
	b.Write(standbyRoutes+"follow", s3Archive(store, map[string]any{"unseal_keys": keys}))
	countClaims := func() int {
		keys := strings.Join(store.Keys(), " ")
		return strings.Count(keys, "/claim/") - strings.Count(keys, "-standby")
	}
	a.Await("the claim", func() bool { return countClaims() > 0 })
	store.Down.Store(true)
	b.Root = b.newRoot()
	b.WantOutput(b.Nodes[0], 0, "NOT STOPPED", "operator", "standby", "promote", "-force")
	b.Root = a.Root
	b.WantOutput(b.Nodes[0], 0, "", "operator", "archive", "disable", "-force")
	store.Down.Store(false)
	// The first base of another archive waits for the attempt that was under way.
	b.WantOutput(b.Nodes[0], 0, "", "operator", "archive", "enable", t.TempDir())
	if countClaims() != 1 {
		t.Errorf("got the objects %s, want only the claim of the primary", store.Keys())
	}
}

func TestSitesWithOneSealSwitchWithoutKeys(t *testing.T) {
	t.Parallel()
	service := transittest.Start(t)
	store, a, b := s3test.Start(t), start(t, 1, service.Block(false)), start(t, 1, service.Block(false))
	a.Write(archiveRoutes+"config", s3Archive(store, map[string]any{}))
	b.Write(standbyRoutes+"follow", s3Archive(store, map[string]any{}))
	a.WantOutput(a.Nodes[0], 0, "", "operator", "standby", "demote")
	b.WantOutput(b.Nodes[0], 0, "nothing", "operator", "standby", "promote")
	b.Root = a.Root
	created := b.Create(b.Nodes[0], b.Root, nil)
	b.WantOutput(b.Nodes[0], 0, "", "operator", "standby", "demote")
	a.WantOutput(a.Nodes[0], 2, "rotate-seal-key", "operator", "standby", "promote")
	a.WantOutput(a.Nodes[0], 0, "", "operator", "rotate-seal-key")
	a.WantOutput(a.Nodes[0], 0, "nothing", "operator", "standby", "promote")
	a.wantValid(created)
}

func TestAStandbyReplacesAdoptedKeysBeforeItsPromotion(t *testing.T) {
	t.Parallel()
	store, a, b, other := s3test.Start(t), start(t, 1), start(t, 1), start(t, 1)
	atB, backup := b.Nodes[0], filepath.Join(t.TempDir(), "backup")
	adopted := e2etest.UnsealKeysIn(other.WantOutput(other.Nodes[0], 0, "", "operator", "rekey", "-key-shares=1"))
	other.WantOutput(other.Nodes[0], 0, "", "operator", "raft", "snapshot", "save", backup)
	b.WantOutput(atB, 0, "", "operator", "raft", "snapshot", "restore", "-force", backup)
	b.Root = other.Root
	b.WantOutput(atB, 0, "", "operator", "unseal", adopted[0])
	keys := e2etest.UnsealKeysIn(a.WantOutput(a.Nodes[0], 0, "", "operator", "rekey", "-key-shares=1"))
	a.Write(archiveRoutes+"config", s3Archive(store, map[string]any{}))
	b.Write(standbyRoutes+"follow", s3Archive(store, map[string]any{"unseal_keys": keys}))
	for _, command := range []string{"rekey", "rotate-seal-key"} {
		b.WantOutput(atB, 2, "run `grove operator "+command, "operator", "standby", "promote")
		b.WantOutput(atB, 0, "", "operator", command)
	}
	b.WantOutput(atB, 0, "", "operator", "standby", "promote")
}

func TestAPromotionTellsThatADemotedClusterMayHaveServed(t *testing.T) {
	t.Parallel()
	store, a, b := startSites(t)
	a.WantOutput(a.Nodes[0], 0, "", "operator", "standby", "demote")
	store.Down.Store(true)
	generated := a.newRoot()
	a.Expect(200, a.Nodes[0], "DELETE", archiveRoutes+"config?force=true", generated, nil)
	a.Create(a.Nodes[0], a.Root, map[string]any{"ttl": "1m"})
	store.Down.Store(false)
	r := b.Expect(200, b.Nodes[0], "POST", standbyRoutes+"promote", b.Root, nil)
	if dataField(r, "complete") != "false" || !strings.Contains(r.Raw, "has not answered") {
		t.Errorf("got %s, want a promotion that may lack writes, and says why", r.Raw)
	}
}

func TestAClusterDoesNotFollowAnArchiveThatItHasOutgrown(t *testing.T) {
	t.Parallel()
	store, c := s3test.Start(t), start(t, 1)
	c.Write(archiveRoutes+"config", s3Archive(store, map[string]any{}))
	store.Down.Store(true)
	c.WantOutput(c.Nodes[0], 0, "", "operator", "archive", "disable", "-force")
	store.Down.Store(false)
	if r := c.Expect(400, c.Nodes[0], "POST", standbyRoutes+"follow", c.Root, s3Archive(store, map[string]any{})); !strings.Contains(r.Raw, "would lose") {
		t.Errorf("got %s, want a refusal that names the loss", r.Raw)
	}
	c.Write(archiveRoutes+"config", s3Archive(store, map[string]any{}))
}

func TestAClusterThatHasServedWithoutItsArchiveIsWarnedWhenItFollows(t *testing.T) {
	t.Parallel()
	service, store := transittest.Start(t), s3test.Start(t)
	a, b := start(t, 1, service.Block(false)), start(t, 1, service.Block(false))
	a.Write(archiveRoutes+"config", s3Archive(store, map[string]any{}))
	b.Write(standbyRoutes+"follow", s3Archive(store, map[string]any{}))
	a.WantOutput(a.Nodes[0], 0, "", "operator", "archive", "enable", "-has-standby=false")
	a.WantOutput(a.Nodes[0], 0, "", "operator", "archive", "disable")
	b.Root = b.newRoot()
	b.Write(standbyRoutes+"promote", map[string]any{"force": true})
	b.Root = a.Root
	b.AwaitShipped()
	r := a.Expect(200, a.Nodes[0], "POST", standbyRoutes+"follow", a.Root, s3Archive(store, map[string]any{}))
	if !strings.Contains(r.Raw, "LACKS THE WRITES") {
		t.Errorf("got %s, want a warning of the writes without an archive", r.Raw)
	}
}

func TestALostClusterReturnsFromAStoreWithoutConditionalWrites(t *testing.T) {
	t.Parallel()
	store, lost, heir := s3test.Start(t), start(t, 1), startHeir(t)
	keys := e2etest.UnsealKeysIn(lost.WantOutput(lost.Nodes[0], 0, "", "operator", "rekey", "-key-shares=1"))
	lost.Write(archiveRoutes+"config", s3Archive(store, map[string]any{}))
	lost.Kill()
	store.Unconditional.Store(true)
	heir.Write(standbyRoutes+"follow", s3Archive(store, map[string]any{"unseal_keys": keys}))
	heir.WantOutput(heir.Nodes[0], 2, "If-None-Match", "operator", "standby", "status")
	heir.WantOutput(heir.Nodes[0], 0, "DAMAGE", "operator", "standby", "promote", "-force")
	heir.wantValid(lost.Root)
}

func TestSitesNoticeAStoreThatNoLongerTakesTheirWritesProperly(t *testing.T) {
	t.Parallel()
	for want, fault := range map[string]func(*s3test.Server, bool){
		"If-None-Match": func(s *s3test.Server, on bool) { s.Unconditional.Store(on) },
		"AccessDenied": func(s *s3test.Server, on bool) {
			if s.RefusedUploads.Store(nil); on {
				s.RefusedUploads.Store(new("/"))
			}
		},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			store, a, b := startSites(t)
			fault(store, true)
			a.WantOutput(a.Nodes[0], 2, "archive status", "operator", "seal-status")
			a.WantOutput(a.Nodes[0], 2, want, "operator", "standby", "demote")
			a.wantValid(a.Root)
			a.awaitArchive("error", want)
			b.Kill()
			b.Restart(b.Nodes...) // a new leader checks at once
			b.awaitArchive("error", want)
			b.WantOutput(b.Nodes[0], 2, want, "operator", "standby", "promote")
			fault(store, false)
			a.WantOutput(a.Nodes[0], 0, "", "operator", "standby", "demote")
			b.WantOutput(b.Nodes[0], 0, "nothing", "operator", "standby", "promote")
		})
	}
}

func TestASuccessorRefusesTheBatchTokensThatItsPredecessorGoesOnIssuing(t *testing.T) {
	t.Parallel()
	a, b := start(t, 1), startHeir(t)
	atA, atB := a.Nodes[0], b.Nodes[0]
	backup, original := filepath.Join(t.TempDir(), "backup"), t.TempDir()
	keys := e2etest.UnsealKeysIn(a.WantOutput(atA, 0, "", "operator", "rekey", "-key-shares=1"))
	a.WantOutput(atA, 0, "", "operator", "raft", "snapshot", "save", backup)
	a.WantOutput(atA, 0, "", "operator", "archive", "enable", original)
	before, moment := a.issueAndAwaitShipped(a.batchToken), time.Now().UTC().Format(time.RFC3339Nano)
	a.Create(atA, a.Root, nil)
	last := a.issueAndAwaitShipped(a.batchToken)
	copied := e2etest.CopyArchive(t, original)
	after := a.batchToken() // equals a token from after the promotion, if the clock of the primary is behind
	b.Write(standbyRoutes+"follow", map[string]any{"storage_type": "local", "path_prefix": copied, "unseal_keys": keys})
	b.Write(standbyRoutes+"promote", nil)
	b.Root = a.Root
	b.wantValid(before, last, b.batchToken())
	b.Expect(403, atB, "GET", "auth/token/lookup-self", after, nil)
	a.WantOutput(atA, 0, "", "operator", "raft", "snapshot", "restore", backup)
	b.Expect(403, atB, "GET", "auth/token/lookup-self", a.batchToken(), nil)
	b.WantOutput(atB, 0, "", "operator", "archive", "restore", "-timeline=1", "-time="+moment)
	b.WantOutput(atB, 0, "", "operator", "archive", "restore", "-timeline=1", "-end", "-hold-again")
	b.Expect(403, atB, "GET", "auth/token/lookup-self", after, nil)
	b.wantValid(before, b.batchToken())
}

// A cluster that was restored from a snapshot seals with the data key of the cluster that saved it.
func TestClustersWithOneDataKeyKeepTheirBatchTokensApart(t *testing.T) {
	t.Parallel()
	service := transittest.Start(t)
	a, b := start(t, 1, service.Block(false)), start(t, 1, service.Block(false))
	atA, atB := a.Nodes[0], b.Nodes[0]
	backup, original := filepath.Join(t.TempDir(), "backup"), t.TempDir()
	first := a.batchToken()
	a.WantOutput(atA, 0, "", "operator", "raft", "snapshot", "save", backup)
	b.WantOutput(atB, 0, "", "operator", "raft", "snapshot", "restore", "-force", backup)
	b.Root = a.Root
	b.wantValid(first)
	b.Expect(403, atB, "GET", "auth/token/lookup-self", a.batchToken(), nil)
	a.Expect(403, atA, "GET", "auth/token/lookup-self", b.batchToken(), nil)

	b.WantOutput(atB, 0, "", "operator", "raft", "snapshot", "save", backup)
	b.WantOutput(atB, 0, "", "operator", "archive", "enable", original)
	second := b.issueAndAwaitShipped(b.batchToken)
	copied := e2etest.CopyArchive(t, original)
	a.Write(standbyRoutes+"follow", map[string]any{"storage_type": "local", "path_prefix": copied, "force": true})
	a.Write(standbyRoutes+"promote", nil)
	late := b.batchToken()
	b.WantOutput(atB, 0, "", "operator", "raft", "snapshot", "restore", backup)
	a.Expect(403, atA, "GET", "auth/token/lookup-self", b.batchToken(), nil)
	a.WantOutput(atA, 0, "", "operator", "archive", "restore", "-timeline=1", "-end")
	a.Expect(403, atA, "GET", "auth/token/lookup-self", late, nil)
	a.wantValid(first, second, a.batchToken())
}

func TestASuccessorReportsTheLaterJWTsOfItsPredecessorAsInactive(t *testing.T) {
	t.Parallel()
	service := transittest.Start(t)
	a, b := start(t, 1, service.Block(false)), start(t, 1, service.Block(false))
	original := t.TempDir()
	a.Write("identity/oidc/config", map[string]any{"issuer": "https://grove.example", "subject": "entity"})
	a.Write("identity/oidc/key/shop", map[string]any{"algorithm": "ES256", "allowed_client_ids": "*"})
	a.Write("identity/oidc/role/shop", map[string]any{"key": "shop"})
	a.Write("sys/policies/acl/jwt", map[string]any{"policy": `path "identity/oidc/token/shop" { capabilities = ["read"] }`})
	a.Write("sys/auth/userpass", map[string]any{"type": "userpass"})
	a.Write("auth/userpass/users/app", map[string]any{"password": "pw", "token_type": "batch", "token_policies": "jwt"})
	batch := a.WantOutput(a.Nodes[0], 0, "", "write", "-field=token", "auth/userpass/login/app", "password=pw")
	a.Write("auth/userpass/users/app", map[string]any{"token_type": "service"})
	stored := a.WantOutput(a.Nodes[0], 0, "", "write", "-field=token", "auth/userpass/login/app", "password=pw")
	signedAt := func(c *cluster, token string) string {
		return dataField(c.Expect(200, c.Nodes[0], "GET", "identity/oidc/token/shop", strings.TrimSpace(token), nil), "token")
	}
	isActive := func(jwt string) bool {
		r := b.Expect(200, b.Nodes[0], "POST", "sys/grove/oauth2/introspect", a.Root, map[string]any{"token": jwt})
		return strings.Contains(r.Raw, `"active":true`)
	}
	a.WantOutput(a.Nodes[0], 0, "", "operator", "archive", "enable", original)
	before := map[string]string{}
	for _, token := range []string{batch, stored} {
		before[token] = a.issueAndAwaitShipped(func() string { return signedAt(a, token) })
	}
	copied := e2etest.CopyArchive(t, original)
	after := map[string]string{stored: signedAt(a, stored), batch: signedAt(a, batch)}
	b.Write(standbyRoutes+"follow", map[string]any{"storage_type": "local", "path_prefix": copied})
	b.Write(standbyRoutes+"promote", nil)
	for kind, token := range map[string]string{"batch": batch, "service": stored} {
		if !isActive(before[token]) || !isActive(signedAt(b, token)) {
			t.Errorf("%s token: want the earlier JWT of the predecessor and a new one of the successor to be active", kind)
		}
		if isActive(after[token]) {
			t.Errorf("%s token: the later JWT of the predecessor is active", kind)
		}
	}
}
