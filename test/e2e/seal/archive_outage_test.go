package seal

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/s3test"
)

// startVerification returns the new key of a rekey, and the command that finishes it.
func (c *cluster) startVerification(key string) (next string, command []string) {
	nonce := c.Write("sys/rekey/init", map[string]any{"secret_shares": 1, "require_verification": true}).Text("nonce")
	issued := c.Write("sys/rekey/update", map[string]any{"nonce": nonce, "key": key})
	next = issued.Body["keys"].([]any)[0].(string)
	return next, []string{"operator", "rekey", "-verify", "-nonce=" + issued.Text("verification_nonce"), next}
}

// A script that looks only at exit codes must hold keys that open the archive when all nodes are lost.
func TestKeysAndRestoresNeedTheArchive(t *testing.T) {
	t.Parallel()
	store, c := s3test.Start(t), start(t, 1)
	nd, backup := c.Nodes[0], filepath.Join(t.TempDir(), "backup")
	keys := e2etest.UnsealKeysIn(c.WantOutput(nd, 0, "", "operator", "rekey", "-key-shares=1"))
	c.Write(archiveRoutes+"config", s3Archive(store, map[string]any{}))
	c.WantOutput(nd, 0, "", "operator", "raft", "snapshot", "save", backup)
	later := c.Create(nd, c.Root, nil)
	c.AwaitShipped()
	sealKey := dataField(c.Expect(200, nd, "GET", "sys/grove/seal", c.Root, nil), "seal_key_id")
	next, verify := c.startVerification(keys[0])

	store.Down.Store(true)
	for _, command := range [][]string{
		verify, {"operator", "rekey"}, {"operator", "rotate-seal-key"},
		{"operator", "raft", "snapshot", "restore", backup}, {"operator", "archive", "restore", "-end"},
	} {
		c.WantOutput(nd, 2, "nothing was changed, because this cluster cannot write to its archive", command...)
	}
	c.wantValid(later)
	c.WantOutput(nd, 2, sealKey, "operator", "seal-status") // it cannot confirm any keys
	c.WantOutput(nd, 0, "THE ARCHIVE LACKS THIS CHANGE", "operator", "rotate-seal-key", "-ignore-archive")
	store.Down.Store(false)
	c.WantOutput(nd, 0, "successful", verify...)
	c.Kill()

	heir := startHeir(t)
	heir.Write(standbyRoutes+"follow", s3Archive(store, map[string]any{"unseal_keys": []string{next}}))
	heir.Write(standbyRoutes+"promote", nil)
	heir.wantValid(later)

	heir.Root = c.Root
	heir.WantOutput(heir.Nodes[0], 0, "", "operator", "standby", "demote")
	heir.WantOutput(heir.Nodes[0], 2, "nothing was changed", "operator", "rekey")
}

func TestStoreFailsDuringAChangeThatNeedsTheArchive(t *testing.T) {
	t.Parallel()
	store, c := s3test.Start(t), start(t, 1)
	nd, backup := c.Nodes[0], filepath.Join(t.TempDir(), "backup")
	keys := e2etest.UnsealKeysIn(c.WantOutput(nd, 0, "", "operator", "rekey", "-key-shares=1"))
	c.Write(archiveRoutes+"config", s3Archive(store, map[string]any{}))
	c.WantOutput(nd, 0, "", "operator", "raft", "snapshot", "save", backup)

	// Only the effect of a command adds an object with such a name.
	store.RefusedUploads.Store(new("-unseal-"))
	c.WantOutput(nd, 2, "nothing was changed", "operator", "rekey", "-key-shares=5")
	c.wantSealStatus(nd, map[string]any{"n": 1.0, "warnings": nil})
	next, verify := c.startVerification(keys[0])
	c.WantOutput(nd, 2, "valid besides the old ones", verify...)
	c.WantOutput(nd, 2, "valid already", "operator", "rekey", "-cancel")
	c.WantOutput(nd, 2, "nothing was changed", "operator", "unseal", next)
	store.RefusedUploads.Store(nil)
	c.WantOutput(nd, 0, "successful", verify...)
	store.RefusedUploads.Store(new("-unseal-"))
	c.WantOutput(nd, 2, "the seal key is rotated, but", "operator", "rotate-seal-key")
	store.RefusedUploads.Store(new("/base/"))
	c.WantOutput(nd, 2, "The cluster is restored, but", "operator", "raft", "snapshot", "restore", backup)
	c.WantOutput(nd, 0, "THE ARCHIVE LACKS THIS CHANGE", "operator", "raft", "snapshot", "restore", "-ignore-archive", backup)
	store.RefusedUploads.Store(nil)
	c.AwaitShipped()
	c.WantOutput(nd, 0, "", "operator", "archive", "drill")

	other := start(t, 1)
	key := e2etest.UnsealKeysIn(other.WantOutput(other.Nodes[0], 0, "", "operator", "rekey", "-key-shares=1"))[0]
	other.WantOutput(other.Nodes[0], 0, "", "operator", "raft", "snapshot", "save", backup)
	c.WantOutput(nd, 0, "", "operator", "raft", "snapshot", "restore", "-force", backup)
	c.Root = other.Root
	store.RefusedUploads.Store(new("-unseal-"))
	for range 2 {
		c.WantOutput(nd, 2, "not archived yet", "operator", "unseal", key)
	}
	nd.Kill()
	c.Restart(nd)
	c.AwaitStatus(200, nd, "GET", "auth/token/lookup-self", c.Root, nil)
	c.WantOutput(nd, 2, "not archived yet", "operator", "unseal", key)
	store.RefusedUploads.Store(new("/base/"))
	c.WantOutput(nd, 0, "", "operator", "unseal", key)

	c.Create(nd, c.Root, nil)
	c.AwaitShipped()
	store.Down.Store(true)
	c.WantOutput(nd, 0, "", "operator", "unseal", key) // a spare key, which the archive has
	store.Down.Store(false)

	moved := s3Archive(store, map[string]any{})
	moved["path_prefix"] = "other"
	c.Expect(409, nd, "POST", archiveRoutes+"config", c.Root, moved)
}

func TestKeysThatOpenTheArchiveDoNotEndUnnoticed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c, other := start(t, 1), start(t, 1)
	nd, folder, backup := c.Nodes[0], filepath.Join(dir, "archive"), filepath.Join(dir, "backup")
	c.WantOutput(nd, 0, "", "operator", "rekey")
	c.WantOutput(nd, 0, "", "operator", "archive", "enable", folder)
	c.Write("sys/policies/acl/admin", map[string]any{"policy": `path "*" { capabilities = ["update", "sudo"] }`})
	admin := c.Create(nd, c.Root, map[string]any{"policies": []string{"admin"}})
	c.Expect(400, nd, "POST", "sys/grove/unseal-keys", admin, map[string]any{"secret_shares": 1})
	c.WantOutput(nd, 2, "without unseal keys that open its archive", "operator", "rekey", "-remove")

	key := e2etest.UnsealKeysIn(other.WantOutput(other.Nodes[0], 0, "", "operator", "rekey", "-key-shares=1"))[0]
	other.WantOutput(other.Nodes[0], 0, "", "operator", "raft", "snapshot", "save", backup)
	c.WantOutput(nd, 0, "", "operator", "raft", "snapshot", "restore", "-force", backup)
	c.Root = other.Root

	// A lost file system leaves an empty mount point.
	if err := errors.Join(os.Rename(folder, folder+".away"), os.MkdirAll(folder, 0o700)); err != nil {
		t.Fatal(err)
	}
	c.WantOutput(nd, 2, "nothing was changed", "operator", "unseal", key)
	c.WantOutput(nd, 2, "has had one there", "operator", "archive", "enable", folder)
	if err := errors.Join(os.RemoveAll(folder), os.Rename(folder+".away", folder)); err != nil {
		t.Fatal(err)
	}
	c.WantOutput(nd, 0, "", "operator", "unseal", key)
	c.Kill()
	heir := startHeir(t)
	heir.Write(standbyRoutes+"follow", map[string]any{"storage_type": "local", "path_prefix": folder, "unseal_keys": []string{key}})
	heir.Write(standbyRoutes+"promote", nil)
	heir.wantValid(other.Root)
}

func TestOwnKeysOpenTheArchiveAfterTheRestoreOfAnotherCluster(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c, other := start(t, 1), start(t, 1)
	nd, folder, foreign := c.Nodes[0], filepath.Join(dir, "own"), filepath.Join(dir, "foreign")
	keys := e2etest.UnsealKeysIn(c.WantOutput(nd, 0, "", "operator", "rekey", "-key-shares=1"))
	c.WantOutput(nd, 0, "", "operator", "archive", "enable", folder)
	c.WantOutput(nd, 1, "location is empty", "operator", "archive", "restore", "-end", "")
	theirs := e2etest.UnsealKeysIn(other.WantOutput(other.Nodes[0], 0, "", "operator", "rekey", "-key-shares=1"))
	other.Write("sys/policies/acl/theirs", map[string]any{"policy": `path "x" { capabilities = ["read"] }`})
	other.WantOutput(other.Nodes[0], 0, "", "operator", "archive", "enable", foreign)
	other.Kill()
	keyFile := filepath.Join(dir, "keys")
	if err := os.WriteFile(keyFile, []byte(theirs[0]), 0o600); err != nil {
		t.Fatal(err)
	}

	out := c.WantOutput(nd, 0, "still opens with the unseal keys that it had",
		"operator", "archive", "restore", "-end", "-force", "-keys-file="+keyFile, foreign)
	if want := "adds to this cluster: policy theirs"; !strings.Contains(out, want) {
		t.Errorf("the restore printed\n%s\nwant %q", out, want)
	}
	c.Root = other.Root
	c.WantOutput(nd, 0, "the key has changed nothing", "operator", "unseal", theirs[0])
	c.WantOutput(nd, 0, "", "operator", "rotate-seal-key")
	later := c.Create(nd, c.Root, nil)
	c.AwaitShipped()
	c.Kill()

	heir := startHeir(t)
	heir.Write(standbyRoutes+"follow", map[string]any{"storage_type": "local", "path_prefix": folder, "unseal_keys": keys})
	heir.Write(standbyRoutes+"promote", nil)
	heir.wantValid(later)
}

func TestRetiredUnsealKeysOpenTheirSnapshotButNotTheArchive(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	a, b := start(t, 1), start(t, 1)
	atA, atB, folder, backup := a.Nodes[0], b.Nodes[0], filepath.Join(dir, "archive"), filepath.Join(dir, "backup")
	retired := e2etest.UnsealKeysIn(a.WantOutput(atA, 0, "", "operator", "rekey", "-key-shares=1"))
	a.WantOutput(atA, 0, "", "operator", "raft", "snapshot", "save", backup)
	adopt := func(code int, output string) {
		b.WantOutput(atB, 0, "", "operator", "raft", "snapshot", "restore", "-force", backup)
		b.Root = a.Root
		b.WantOutput(atB, code, output, "operator", "unseal", retired[0])
	}
	adopt(0, "")
	keys := e2etest.UnsealKeysIn(a.WantOutput(atA, 0, "", "operator", "rekey", "-key-shares=1"))
	a.WantOutput(atA, 0, "", "operator", "rotate-seal-key")
	a.WantOutput(atA, 0, "", "operator", "archive", "enable", folder)
	b.Write(standbyRoutes+"follow", map[string]any{"storage_type": "local", "path_prefix": folder, "unseal_keys": keys})
	a.WantOutput(atA, 0, "", "operator", "standby", "demote")

	b.WantOutput(atB, 2, "grove operator rekey", "operator", "standby", "promote")
	b.WantOutput(atB, 0, "", "operator", "rekey", "-key-shares=1")
	b.WantOutput(atB, 2, "grove operator rotate-seal-key", "operator", "standby", "promote")
	b.WantOutput(atB, 0, "", "operator", "rotate-seal-key")
	b.WantOutput(atB, 0, "", "operator", "standby", "promote")
	adopt(2, "have NOT become")
	b.WantOutput(atB, 2, "have NOT become", "operator", "unseal", retired[0])
	heir := start(t, 1)
	heir.Expect(400, heir.Nodes[0], "POST", standbyRoutes+"follow", heir.Root,
		map[string]any{"storage_type": "local", "path_prefix": folder, "unseal_keys": retired})
}

func TestUnsealingLeavesARekeyUnfinishedWhileTheArchiveLacksItsKeys(t *testing.T) {
	t.Parallel()
	store := s3test.Start(t)
	c, _ := startSealed(t, 1)
	nd := c.Nodes[0]
	old := e2etest.UnsealKeysIn(c.WantOutput(nd, 0, "", "operator", "rekey", "-key-shares=1", "-lost-keys"))
	c.Write(archiveRoutes+"config", s3Archive(store, map[string]any{}))
	next, verify := c.startVerification(old[0])
	store.RefusedUploads.Store(new("-unseal-"))
	c.WantOutput(nd, 2, "valid besides the old ones", verify...)

	for _, key := range []string{next, old[0]} {
		nd.Kill()
		c.Restart(nd)
		c.AwaitStatus(503, nd, "GET", "sys/health", "", nil)
		c.WantOutput(nd, 0, "", "operator", "unseal", key)
		c.AwaitStatus(200, nd, "GET", "auth/token/lookup-self", c.Root, nil)
		c.WantOutput(nd, 0, "a rekey was interrupted", "status")
		c.WantOutput(nd, 2, "keep the earlier seal", "operator", "seal-status")
	}
	store.RefusedUploads.Store(nil)
	c.WantOutput(nd, 0, "a rekey was interrupted", "operator", "seal-status")
	c.WantOutput(nd, 0, "", "operator", "unseal", next)
	c.wantSealStatus(nd, map[string]any{"warnings": nil})
	c.WantOutput(nd, 0, "", "operator", "seal-status")
}

func TestTakeOverReplacesAVanishedArchive(t *testing.T) {
	t.Parallel()
	c, folder := start(t, 1), filepath.Join(t.TempDir(), "archive")
	nd := c.Nodes[0]
	keys := e2etest.UnsealKeysIn(c.WantOutput(nd, 0, "", "operator", "rekey", "-key-shares=1"))
	c.WantOutput(nd, 0, "", "operator", "archive", "enable", folder)
	if err := os.Rename(folder, folder+".lost"); err != nil {
		t.Fatal(err)
	}
	created := c.Create(nd, c.Root, nil)
	c.WantOutput(nd, 2, "-take-over", "operator", "archive", "enable", folder)
	c.WantOutput(nd, 0, "", "operator", "archive", "enable", "-take-over", folder)
	c.Kill()

	heir := startHeir(t)
	heir.Write(standbyRoutes+"follow", map[string]any{"storage_type": "local", "path_prefix": folder, "unseal_keys": keys})
	heir.Write(standbyRoutes+"promote", nil)
	heir.wantValid(created)
}

func TestSealStatusFailsWhileTheArchiveLacksTheSeal(t *testing.T) {
	t.Parallel()
	store, c := s3test.Start(t), start(t, 1)
	nd := c.Nodes[0]
	c.Write(archiveRoutes+"config", s3Archive(store, map[string]any{}))
	store.RefusedUploads.Store(new("-seal-"))
	nd.Kill()
	c.configureSeal(nd, staticSeal(false))
	c.Restart(nd)
	c.Await("the node has the seal, so that only the archive lacks it", func() bool {
		out, _ := c.Operate(nd, "operator", "seal-status")
		return strings.Contains(out, "static, done")
	})
	c.WantOutput(nd, 2, "keep the earlier seal", "operator", "seal-status")
	store.RefusedUploads.Store(nil)
	c.awaitSealConfirmed(nd)

	// The new key service is down, so the node stays under the static seal.
	down := httptest.NewServer(http.NotFoundHandler())
	defer down.Close()
	nd.Kill()
	c.configureSeal(nd, staticSeal(true)+fmt.Sprintf(
		"seal \"transit\" {\n  address = %q\n  token = \"t\"\n  mount_path = \"transit/\"\n  key_name = \"k\"\n}\n", down.URL))
	c.Restart(nd)
	c.AwaitStatus(200, nd, "GET", "auth/token/lookup-self", c.Root, nil)
	c.WantOutput(nd, 2, "keep the earlier seal", "operator", "seal-status")
}

func (c *cluster) awaitSealConfirmed(nd *grovetest.Node) {
	c.Await("the confirmation of the seal", func() bool {
		_, code := c.Operate(nd, "operator", "seal-status")
		return code == 0
	})
}

func TestConfirmedKeyOfAServiceOpensTheArchive(t *testing.T) {
	t.Parallel()
	c, folder := start(t, 1), filepath.Join(t.TempDir(), "archive")
	nd := c.Nodes[0]
	c.WantOutput(nd, 0, "", "operator", "archive", "enable", folder)
	for restarts := 1; restarts <= 3; restarts++ { // each start wraps the seal key anew
		nd.Kill()
		c.configureSeal(nd, staticSeal(false))
		c.Restart(nd)
		c.awaitSealConfirmed(nd)
		if files, _ := filepath.Glob(filepath.Join(folder, "key", "*-seal-*")); len(files) != restarts {
			t.Fatalf("got the key files %q after %d restarts, want one for each", files, restarts)
		}
	}
}
