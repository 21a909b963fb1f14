package seal

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/shamir"
	"github.com/tokengrove/grove/cmd/grove/keyservice"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/transittest"
)

// TestSealedDiskRevealsNoSecret searches the data directories, snapshots, logs and audit file of a
// cluster with a seal for known values and for all keys of its nodes. With unseal keys, the data
// directories must not reveal names either.
func TestSealedDiskRevealsNoSecret(t *testing.T) {
	t.Parallel()
	t.Run("transit", func(t *testing.T) {
		t.Parallel()
		service := transittest.Start(t)
		c := newTracedCluster(t, service.Block(false))
		c.Initialize()
		secrets := map[string][]byte{"the token of the seal": []byte(transittest.Token)}
		c.searchDisks(secrets, openWithService(t, service), func() {
			c.WantOutput(c.Nodes[0], 1, "-config", "operator", "generate-root", "-data-dir="+c.Nodes[0].Data())
			c.WantOutput(c.Nodes[0], 0, "Root token", "operator", "generate-root", "-config="+c.Nodes[0].Config())
		})
	})
	t.Run("shamir", func(t *testing.T) {
		t.Parallel()
		c := newTracedCluster(t, shamirBlock)
		keys, secrets := c.initializeSealed(), map[string][]byte{}
		open := func(e *seal.Envelope) (*seal.Keeper, []byte) { return openWithKeys(t, e, keys, secrets) }
		c.searchDisks(secrets, open, func() {
			first := c.Nodes[0]
			c.WantOutput(first, 1, "only the unseal keys", "operator", "generate-root", "-config="+first.Config())
			c.WantOutput(first, 1, "only the unseal keys", "operator", "seal-key", "-config="+first.Config())
			secrets["a generated root token"] = []byte(c.generateRootWithKeys(first, keys[:2]))
			keys = c.rekey(first, keys[1:], false)
			c.Expect(204, first, "PUT", "sys/seal", c.Root, nil)
			c.unseal(first, keys[:2]...)
			c.AwaitVoters(3)
			c.collectKeys(open, "after the rekey", secrets)
		})
	})
}

// newTracedCluster starts three nodes that log everything and take snapshots often.
func newTracedCluster(t *testing.T, sealBlock string) *cluster {
	c := newCluster(t, 3, sealBlock)
	for _, nd := range c.Nodes {
		nd.Env = []string{"GROVE_LOG_LEVEL=trace"}
		if err := c.Configure(nd, "performance_multiplier = 3", "snapshot_threshold = 1", `snapshot_interval = "1s"`); err != nil {
			t.Fatal(err)
		}
	}
	c.Restart(c.Nodes...)
	return c
}

// envelopeOpener returns a Keeper that opens an envelope, and the envelope key if that is known.
type envelopeOpener func(*seal.Envelope) (*seal.Keeper, []byte)

// searchDisks stores secrets, rotates the keys and calls operate. Then it searches all files.
func (c *cluster) searchDisks(secrets map[string][]byte, open envelopeOpener, operate func()) {
	t := c.T
	first, dir := c.Nodes[0], t.TempDir()
	c.Write("sys/audit/file", map[string]any{"type": "file", "options": map[string]string{"file_path": filepath.Join(dir, "audit.log")}})
	maps.Copy(secrets, c.storeSecrets())
	names := c.storeNames()
	c.collectKeys(open, "before the rotations", secrets)
	c.rotateSealKey(first, 0, "Seal Key ID")
	c.WantOutput(first, 0, "", "operator", "rotate-ca")
	c.collectKeys(open, "after the rotations", secrets)

	if got := c.Expect(200, c.Nodes[2], "GET", "plain/a", c.Root, nil).Text("data", "value"); got != string(secrets["a value of KV version 1"]) {
		t.Errorf("after the rotations: got the value %q, want the one that was written", got)
	}

	// This node has not opened the key before.
	exported := c.Expect(200, c.Nodes[2], "GET", "transit/export/encryption-key/k", c.Root, nil).Text("data", "keys", "1")
	if exported != base64.StdEncoding.EncodeToString(secrets["a transit key"]) {
		t.Error("after the rotations: the transit key is another one")
	}

	operate()

	c.WantOutput(first, 0, "", "operator", "raft", "snapshot", "save", filepath.Join(dir, "backup.snap"))
	c.awaitSnapshots()
	c.Kill()
	c.wantNames(false, names, filepath.Join(dir, "backup.snap"))
	// Finding the names shows that the search can read a file. Only unseal keys hide them on a node.
	for _, nd := range c.Nodes {
		inClear := pki.SealType(nd.Data()) != fsm.ShamirSeal
		for _, folder := range []string{"wal", "snapshots", "."} {
			c.wantNames(inClear, names, filepath.Join(nd.Data(), folder))
		}
	}
	if !e2etest.AnyContains(e2etest.ReadFiles(filepath.Join(dir, "audit.log")), "sys/grove/rotate-seal-key") {
		t.Error("the rotation of the seal key has no audit record")
	}
	roots := []string{dir}
	for _, nd := range c.Nodes {
		roots = append(roots, nd.Data(), nd.Log())
	}
	wantNoSecrets(t, secrets, roots...)
}

// storeSecrets gives the cluster secrets of each kind, and returns them by their descriptions.
func (c *cluster) storeSecrets() map[string][]byte {
	secrets := map[string][]byte{"the root token": []byte(c.Root), "the cluster key": []byte("the cluster key of these processes")}
	secret := func(what string) string {
		secrets[what] = []byte(rand.Text())
		return string(secrets[what])
	}
	c.Write("sys/mounts/plain", map[string]any{"type": "kv"})
	c.Write("plain/a", map[string]any{"value": secret("a value of KV version 1")})
	c.Write("sys/mounts/versioned", map[string]any{"type": "kv-v2"})
	for _, what := range []string{"an old version of a KV secret", "the current version of a KV secret"} {
		c.Write("versioned/data/a", map[string]any{"data": map[string]string{"value": secret(what)}})
	}
	c.Write("versioned/metadata/a", map[string]any{"custom_metadata": map[string]string{"note": secret("custom metadata")}})
	c.Expect(200, c.Nodes[2], "GET", "versioned/data/a", c.Root, nil)
	c.Write("sys/mounts/database", map[string]any{"type": "database"})
	c.Write("database/config/main", map[string]any{
		"plugin_name": "postgresql-database-plugin", "verify_connection": false, "username": "grove", "password": secret("a database password"),
		"connection_url": "postgresql://{{username}}:{{password}}@127.0.0.1:1/main",
	})
	c.storeTransitKey(secrets)
	c.storePKIKeys(secrets)
	c.Write("cubbyhole/a", map[string]any{"value": secret("a value in a cubbyhole")})
	c.storeSSHSecrets(secrets)
	secrets["a join token"] = []byte(c.Write("sys/grove/join-token", nil).Text("data", "join_token"))
	secrets["a token"] = []byte(c.Create(c.Nodes[1], c.Root, nil))
	return secrets
}

// storeTransitKey uses a transit key in every way that moves it or a plaintext, and adds these to secrets.
func (c *cluster) storeTransitKey(secrets map[string][]byte) {
	add := func(what, encoded string) {
		var err error
		if secrets[what], err = base64.StdEncoding.DecodeString(encoded); err != nil || encoded == "" {
			c.T.Fatalf("got %q as %s, want base64", encoded, what)
		}
	}
	read := func(path string) grovetest.Response { return c.Expect(200, c.Nodes[1], "GET", path, c.Root, nil) }
	c.Write("sys/mounts/transit", map[string]any{"type": "transit"})
	c.Write("transit/keys/k", map[string]any{"exportable": true, "allow_plaintext_backup": true})
	add("a transit key", read("transit/export/encryption-key/k").Text("data", "keys", "1"))
	add("the HMAC key of a transit key", read("transit/export/hmac-key/k").Text("data", "keys", "1"))
	add("a data key", c.Write("transit/datakey/plaintext/k", nil).Text("data", "plaintext"))
	add("the backup of a transit key", read("transit/backup/k").Text("data", "backup"))
	c.Write("transit/restore/copy", map[string]any{"backup": secrets["the backup of a transit key"]})
	plain := []byte(rand.Text())
	secrets["a plaintext"] = plain
	c.Write("transit/encrypt/created", map[string]any{"batch_input": []any{map[string]any{"plaintext": plain}}})
	item := map[string]any{"ciphertext": c.Write("transit/encrypt/k", map[string]any{"plaintext": plain}).Text("data", "ciphertext")}
	c.Write("transit/decrypt/copy", item)
	c.Write("transit/decrypt/copy", map[string]any{"batch_input": []any{item}})
	c.Expect(400, c.Nodes[1], "POST", "transit/encrypt/k", c.Root, map[string]any{"plaintext": []any{plain}})
}

// storePKIKeys moves private keys through each kind of PKI path, and adds them to secrets.
func (c *cluster) storePKIKeys(secrets map[string][]byte) {
	add := func(what string, r grovetest.Response) (text string) {
		text = r.Text("data", "private_key")
		block, _ := pem.Decode([]byte(text))
		if block == nil {
			c.T.Fatalf("got %q as %s, want PEM", text, what)
		}
		key, err := x509.ParseECPrivateKey(block.Bytes)
		if err == nil {
			secrets[what], err = key.Bytes() // every encoding of the key contains this number
		}
		if err != nil {
			c.T.Fatal(err)
		}
		secrets[what+" in PEM"] = []byte(strings.Split(text, "\n")[1])
		return text
	}
	for _, path := range []string{"pki", "pki-copy"} {
		c.Write("sys/mounts/"+path, map[string]any{"type": "pki"})
	}
	ca := map[string]any{"common_name": "CA", "key_type": "ec"}
	root := c.Write("pki/root/generate/exported", ca)
	c.Write("pki-copy/config/ca", map[string]any{"pem_bundle": add("the key of a root", root) + "\n" + root.Text("data", "certificate")})
	add("the key of an intermediate", c.Write("pki/intermediate/generate/exported", ca))
	c.Write("pki/roles/r", map[string]any{"key_type": "ec", "ttl": "1h", "generate_lease": true})
	leaf := c.Write("pki/issue/r", map[string]any{"common_name": "localhost", "format": "pem_bundle"})
	c.Write("pki/revoke-with-key", map[string]any{
		"serial_number": leaf.Text("data", "serial_number"), "private_key": add("the key of a certificate", leaf),
	})
	c.Expect(400, c.Nodes[1], "POST", "pki/sign/r", c.Root, map[string]any{"csr": leaf.Text("data", "private_key")})
}

// storeNames gives the cluster names and metadata of each kind, and returns them by their descriptions.
func (c *cluster) storeNames() map[string]string {
	names := map[string]string{}
	name := func(what string) string {
		names[what] = strings.ToLower(rand.Text())
		return names[what]
	}
	mount := name("the path of a mount")
	c.Write("sys/mounts/"+mount, map[string]any{"type": "kv"})
	c.Write(mount+"/"+name("the name of a secret"), map[string]any{"value": "a"})
	c.Write("sys/policies/acl/"+name("the name of a policy"),
		map[string]any{"policy": `path "` + name("the text of a policy") + `" { capabilities = ["read"] }`})
	c.Write("sys/auth/users", map[string]any{"type": "userpass"})
	c.Write("auth/users/users/"+name("the name of a user"), map[string]any{"password": rand.Text()})
	c.Write("auth/token/roles/"+name("the name of a role"), map[string]any{"orphan": true})
	c.Write("identity/entity", map[string]any{"name": name("the name of an entity")})
	c.Create(c.Nodes[0], c.Root, map[string]any{"meta": map[string]string{"owner": name("the metadata of a token")}})
	return names
}

// wantNames checks that the files below root contain all names, or none.
func (c *cluster) wantNames(want bool, names map[string]string, root string) {
	c.T.Helper()
	files := e2etest.ReadFiles(root)
	for what, name := range names {
		got := slices.ContainsFunc(e2etest.Encodings([]byte(name)), func(form string) bool { return e2etest.AnyContains(files, form) })
		if got != want {
			c.T.Errorf("whether %s contains %s: got %t, want %t", root, what, got, want)
		}
	}
}

// awaitSnapshots waits until every node has a snapshot of all earlier writes through the first node.
func (c *cluster) awaitSnapshots() {
	c.T.Helper()
	written, _ := c.Expect(200, c.Nodes[0], "GET", "sys/leader", "", nil).Body["raft_committed_index"].(float64)
	for _, nd := range c.Nodes {
		c.Await(nd.Name+" has a recent snapshot", func() bool {
			folders, _ := filepath.Glob(filepath.Join(nd.Data(), "snapshots", "*[0-9]")) // the pattern is valid
			return slices.ContainsFunc(folders, func(folder string) bool {
				var term, index int
				_, err := fmt.Sscanf(filepath.Base(folder), "%d-%d-", &term, &index)
				return err == nil && index >= int(written)
			})
		})
	}
}

func openWithService(t *testing.T, server *transittest.Server) envelopeOpener {
	service, err := keyservice.New(keyservice.Block{Type: "transit", Options: server.Options()}, func(string) string { return "" })
	if err != nil {
		t.Fatal(err)
	}
	return func(e *seal.Envelope) (*seal.Keeper, []byte) {
		envelopeKey, err := service.Unwrap(t.Context(), e.WrappedKey)
		if err != nil {
			t.Fatal(err)
		}
		return seal.NewKeeper(service, nil, rand.Reader), envelopeKey
	}
}

// openWithKeys opens an envelope with unseal keys, and adds them and their secret to secrets.
func openWithKeys(t *testing.T, e *seal.Envelope, keys []string, secrets map[string][]byte) (*seal.Keeper, []byte) {
	var shares []shamir.Share
	for _, key := range keys {
		share, err := shamir.Parse(key)
		if err != nil {
			t.Fatal(err)
		}
		shares, secrets["the unseal key "+key] = append(shares, share), share.Bytes()
	}
	keeper := seal.NewShamirKeeper(nil, rand.Reader)
	secret, err := shamir.Combine(shares)
	if err == nil {
		err = keeper.UnsealWith(secret, e)
	}
	if err != nil {
		t.Fatal(err)
	}
	secrets["the secret of the unseal key "+keys[0]] = secret
	return keeper, nil
}

// collectKeys adds the keys in the credentials of all nodes to secrets.
func (c *cluster) collectKeys(open envelopeOpener, when string, secrets map[string][]byte) {
	c.T.Helper()
	add := func(nd *grovetest.Node, what string, key []byte) { secrets[what+" of "+nd.Name+" "+when] = key }
	for _, nd := range c.Nodes {
		var credentials *pki.Credentials
		var envelopeKey []byte
		c.Await("the credentials of "+nd.Name+" open", func() bool { // the node may replace them meanwhile
			var keeper *seal.Keeper
			keeper, envelopeKey = open(pki.Envelope(nd.Data()))
			credentials, _ = pki.Open(c.T.Context(), nd.Data(), keeper)
			return credentials != nil
		})
		add(nd, "the node key", credentials.Key.Seed())
		add(nd, "the authority's key", credentials.Bundle.Issuing().Key.Seed())
		add(nd, "the seal key", credentials.Bundle.SealKey[:])
		for _, other := range credentials.Bundle.SealKeys().Others {
			add(nd, "another seal key", other[:])
		}
		if !credentials.DiskKey.IsZero() {
			add(nd, "the disk key", credentials.DiskKey[:])
		}
		if envelopeKey != nil {
			add(nd, "the envelope key", envelopeKey)
		}
	}
}

// storeSSHSecrets imports an issuer, and obtains a private key and a one-time password.
func (c *cluster) storeSSHSecrets(secrets map[string][]byte) {
	add := func(what, text string) {
		key, err := ssh.ParseRawPrivateKey([]byte(text))
		if err != nil {
			c.T.Fatal(err)
		}
		secrets[what] = key.(*ed25519.PrivateKey).Seed()
		secrets[what+" in PEM"] = []byte(strings.Split(text, "\n")[4])
	}
	public, private, _ := ed25519.GenerateKey(nil)
	block, _ := ssh.MarshalPrivateKey(private, "") // an Ed25519 key is always valid
	publicKey, _ := ssh.NewPublicKey(public)
	c.Write("sys/mounts/ssh", map[string]any{"type": "ssh"})
	c.Write("ssh/config/ca", map[string]any{
		"private_key": string(pem.EncodeToMemory(block)), "public_key": base64.StdEncoding.EncodeToString(publicKey.Marshal()),
	})
	add("the key of an SSH issuer", string(pem.EncodeToMemory(block)))
	c.Write("ssh/roles/users", map[string]any{"key_type": "ca", "allow_user_certificates": true, "allowed_users": "*"})
	add("an issued SSH key", c.Write("ssh/issue/users", map[string]any{"key_type": "ed25519", "valid_principals": "app"}).Text("data", "private_key"))
	c.Write("ssh/roles/jump", map[string]any{"key_type": "otp", "default_user": "app", "cidr_list": "10.0.0.0/8"})
	secrets["a one-time password"] = []byte(c.Write("ssh/creds/jump", map[string]any{"ip": "10.0.0.7"}).Text("data", "key"))
}
