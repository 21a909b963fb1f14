package e2e

import (
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cmd/grove/keyservice"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/transittest"
)

// TestSealedDiskRevealsNoSecret searches the data directories, snapshots, logs and audit file of a
// cluster with a seal for known values and for all keys of its nodes.
func TestSealedDiskRevealsNoSecret(t *testing.T) {
	t.Parallel()
	service := transittest.Start(t)
	c := newCluster(t, 3, service.Block(false))
	for _, nd := range c.Nodes {
		nd.Env = []string{"GROVE_LOG_LEVEL=trace"}
		if err := c.Configure(nd, "performance_multiplier = 3", "snapshot_threshold = 1", `snapshot_interval = "1s"`); err != nil {
			t.Fatal(err)
		}
	}
	c.restart(c.Nodes...)
	c.initialize()
	first, dir := c.Nodes[0], t.TempDir()
	c.write("sys/audit/file", map[string]any{"type": "file", "options": map[string]string{"file_path": filepath.Join(dir, "audit.log")}})
	secrets := c.storeSecrets()
	secrets["the token of the seal"] = []byte(transittest.Token)
	c.collectKeys(service, "before the rotations", secrets)
	c.write("sys/grove/rotate-seal-key", nil)
	c.wantOutput(first, 0, "", "operator", "rotate-ca")
	c.collectKeys(service, "after the rotations", secrets)

	if got := c.expect(200, c.Nodes[2], "GET", "plain/a", c.Root, nil).Text("data", "value"); got != string(secrets["a value of KV version 1"]) {
		t.Errorf("after the rotations: got the value %q, want the one that was written", got)
	}

	c.wantOutput(first, 1, "-config", "operator", "generate-root", "-data-dir="+first.Data())
	c.wantOutput(first, 0, "Root token", "operator", "generate-root", "-config="+first.Config())

	// Names are stored in clear. Finding one shows that the search can read a file.
	name := "policy-" + strings.ToLower(rand.Text())
	c.write("sys/policies/acl/"+name, map[string]any{"policy": `path "a" { capabilities = ["read"] }`})
	c.wantOutput(first, 0, "", "operator", "raft", "snapshot", "save", filepath.Join(dir, "backup.snap"))
	for _, nd := range c.Nodes {
		c.await(nd.Name+" has the name in a snapshot", func() bool {
			return anyContains(readFiles(filepath.Join(nd.Data(), "snapshots")), name)
		})
	}
	c.Kill()
	for _, file := range []string{"audit.log", "backup.snap"} {
		if !anyContains(readFiles(filepath.Join(dir, file)), name) {
			t.Errorf("the search does not find the name of a policy in %s", file)
		}
	}
	if !anyContains(readFiles(filepath.Join(dir, "audit.log")), "sys/grove/rotate-seal-key") {
		t.Error("the rotation of the seal key has no audit record")
	}
	roots := []string{dir}
	for _, nd := range c.Nodes {
		roots = append(roots, nd.Data(), nd.Log())
	}
	for file, content := range readFiles(roots...) {
		for what, secret := range secrets {
			for _, form := range encodings(secret) {
				if bytes.Contains(content, []byte(form)) {
					t.Errorf("%s contains %s", file, what)
				}
			}
		}
	}
}

// storeSecrets gives the cluster secrets of each kind, and returns them by their descriptions.
func (c *cluster) storeSecrets() map[string][]byte {
	secrets := map[string][]byte{"the root token": []byte(c.Root), "the cluster key": []byte("the cluster key of these processes")}
	secret := func(what string) string {
		secrets[what] = []byte(rand.Text())
		return string(secrets[what])
	}
	c.write("sys/mounts/plain", map[string]any{"type": "kv"})
	c.write("plain/a", map[string]any{"value": secret("a value of KV version 1")})
	c.write("sys/mounts/versioned", map[string]any{"type": "kv-v2"})
	for _, what := range []string{"an old version of a KV secret", "the current version of a KV secret"} {
		c.write("versioned/data/a", map[string]any{"data": map[string]string{"value": secret(what)}})
	}
	c.write("versioned/metadata/a", map[string]any{"custom_metadata": map[string]string{"note": secret("custom metadata")}})
	c.expect(200, c.Nodes[2], "GET", "versioned/data/a", c.Root, nil)
	c.write("sys/mounts/database", map[string]any{"type": "database"})
	c.write("database/config/main", map[string]any{
		"plugin_name": "postgresql-database-plugin", "verify_connection": false, "username": "grove", "password": secret("a database password"),
		"connection_url": "postgresql://{{username}}:{{password}}@127.0.0.1:1/main",
	})
	c.write("cubbyhole/a", map[string]any{"value": secret("a value in a cubbyhole")})
	secrets["a join token"] = []byte(c.write("sys/grove/join-token", nil).Text("data", "join_token"))
	secrets["a token"] = []byte(c.create(c.Nodes[1], c.Root, nil))
	return secrets
}

// collectKeys adds the keys in the credentials of all nodes to secrets.
func (c *cluster) collectKeys(server *transittest.Server, when string, secrets map[string][]byte) {
	c.t.Helper()
	service, err := keyservice.New(keyservice.Block{Type: "transit", Options: server.Options()}, func(string) string { return "" })
	if err != nil {
		c.t.Fatal(err)
	}
	defer service.Close()
	add := func(nd *grovetest.Node, what string, key []byte) { secrets[what+" of "+nd.Name+" "+when] = key }
	for _, nd := range c.Nodes {
		credentials, err := pki.Open(c.t.Context(), nd.Data(), seal.NewKeeper(service, nil, rand.Reader))
		if err != nil {
			c.t.Fatal(err)
		}
		add(nd, "the node key", credentials.Key.Seed())
		add(nd, "the authority's key", credentials.Bundle.Issuing().Key.Seed())
		add(nd, "the seal key", credentials.Bundle.SealKey[:])
		for _, other := range credentials.Bundle.SealKeys().Others {
			add(nd, "another seal key", other[:])
		}
		file, err := os.ReadFile(filepath.Join(nd.Data(), "credentials.json"))
		if err != nil {
			c.t.Fatal(err)
		}
		envelopeKey, err := service.Unwrap(c.t.Context(), seal.EnvelopeOf(file).WrappedKey)
		if err != nil {
			c.t.Fatal(err)
		}
		add(nd, "the envelope key", envelopeKey)
	}
}

// encodings returns a secret raw, in hex, and in base64 at each of the three alignments.
func encodings(secret []byte) []string {
	forms := []string{string(secret), hex.EncodeToString(secret)}
	for skip := range 3 {
		whole := secret[skip : skip+(len(secret)-skip)/3*3]
		forms = append(forms, base64.StdEncoding.EncodeToString(whole), base64.URLEncoding.EncodeToString(whole))
	}
	return forms
}

// readFiles returns the content of all files below the roots, by path, followed by all that can be
// decompressed from it. It skips files that a running node removes meanwhile.
func readFiles(roots ...string) map[string][]byte {
	files := map[string][]byte{}
	for _, root := range roots {
		filepath.WalkDir(root, func(path string, _ fs.DirEntry, _ error) error {
			if content, err := os.ReadFile(path); err == nil {
				files[path] = withDecompressed(content)
			}
			return nil
		})
	}
	return files
}

// withDecompressed appends the content of a gzip archive and of each zstd frame.
func withDecompressed(content []byte) []byte {
	if archive, err := gzip.NewReader(bytes.NewReader(content)); err == nil {
		unpacked, _ := io.ReadAll(archive) // a part is searched, too
		content = append(content, unpacked...)
	}
	const zstdMagic = "\x28\xb5\x2f\xfd"
	for rest := content; ; rest = rest[len(zstdMagic):] {
		at := bytes.Index(rest, []byte(zstdMagic))
		if at < 0 {
			return content
		}
		rest = rest[at:]
		if frame, err := zstd.NewReader(bytes.NewReader(rest), zstd.WithDecoderConcurrency(1)); err == nil {
			plain, _ := io.ReadAll(frame) // fails on the bytes after the frame
			frame.Close()
			content = append(content, plain...)
		}
	}
}

func anyContains(files map[string][]byte, text string) bool {
	for _, content := range files {
		if bytes.Contains(content, []byte(text)) {
			return true
		}
	}
	return false
}
