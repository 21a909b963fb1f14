package clusterapi_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/packet"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// pgpOwner has a PGP key that expires after an hour.
type pgpOwner struct {
	t                   *testing.T
	entity              *openpgp.Entity
	public, fingerprint string
}

func newPGPOwner(s *apitest.Server) pgpOwner {
	var public bytes.Buffer
	e, err := openpgp.NewEntity("amy", "", "", &packet.Config{
		Algorithm: packet.PubKeyAlgoEdDSA, KeyLifetimeSecs: 3600, Time: s.Store.Now,
	})
	if err != nil || e.Serialize(&public) != nil {
		s.Fatal("cannot make a PGP key:", err)
	}
	return pgpOwner{s.T, e, base64.StdEncoding.EncodeToString(public.Bytes()), hex.EncodeToString(e.PrimaryKey.Fingerprint)}
}

func (o pgpOwner) decrypt(inBase64 string) string {
	o.t.Helper()
	message := base64.NewDecoder(base64.StdEncoding, strings.NewReader(inBase64))
	read, err := openpgp.ReadMessage(message, openpgp.EntityList{o.entity}, nil, nil)
	if err != nil {
		o.t.Fatalf("decrypting %q: %v", inBase64, err)
	}
	plain, err := io.ReadAll(read.UnverifiedBody)
	if err != nil {
		o.t.Fatal(err)
	}
	return string(plain)
}

// wantKey checks both encodings of the unseal key at an index of a field.
func (o pgpOwner) wantKey(r *apitest.Response, field string, index int, want string) {
	o.t.Helper()
	inBase64 := r.At(field + "_base64").([]any)[index].(string)
	if got := o.decrypt(inBase64); got != hex.EncodeToString([]byte(want)) {
		o.t.Errorf("%s %d: got %q, want %q in hexadecimal", field, index, got, want)
	}
	message, _ := base64.StdEncoding.DecodeString(inBase64)
	if got := r.At(field).([]any)[index]; got != hex.EncodeToString(message) {
		o.t.Errorf("%s %d: got %v, want the same message as in base64", field, index, got)
	}
}

// firstKeys gives a new cluster the keys "0", "1" and so on.
type firstKeys struct{ fakeKeys }

func (*firstKeys) InitUnsealKeys(_ context.Context, shares, _ int) (keys [][]byte, _ error) {
	for i := range shares {
		keys = append(keys, fmt.Append(nil, i))
	}
	return keys, nil
}

func TestInitEncryptsEachKeyForItsHolder(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ seal, shares, field, wrongField, result string }{
		{"", "secret_shares", "pgp_keys", "recovery_pgp_keys", "keys"},
		{"transit", "recovery_shares", "recovery_pgp_keys", "pgp_keys", "recovery_keys"},
	} {
		s := apitest.NewBareServer(t, func(c *httpapi.Config) { c.Admission = new(firstKeys) })
		s.Cluster.State.Seal.Configured = c.seal
		amy, bob := newPGPOwner(s), newPGPOwner(s)
		both := arr{amy.public, bob.public}
		s.Put("", "sys/init", obj{c.shares: 3, c.field: both}).Refused(400, "has 2 keys, want 3")
		s.Put("", "sys/init", obj{c.field: both}).Refused(400, "has 2 keys, want 0")
		s.Put("", "sys/init", obj{c.shares: 2, c.wrongField: both}).Refused(400, "use "+c.field)
		s.Put("", "sys/init", obj{c.shares: 2, c.field: arr{amy.public, "x"}}).Refused(400, "PGP key 2 of "+c.field)
		s.Put("", "sys/init", obj{c.shares: 1, c.field: arr{""}}).Refused(400, "PGP key 1 of "+c.field)
		for _, field := range []string{"pgp_keys", "recovery_pgp_keys", "root_token_pgp_key"} {
			s.Put("", "sys/init", obj{c.shares: 1, field: obj{}}).Refused(400, field)
		}
		s.Put("", "sys/init", obj{"root_token_pgp_key": " "}).Refused(400, "root_token_pgp_key")
		s.Get("", "sys/init").Is("initialized", false)

		r := s.Put("", "sys/init", obj{c.shares: 2, c.field: both, "root_token_pgp_key": bob.public}).Want(200)
		amy.wantKey(r, c.result, 0, "0")
		bob.wantKey(r, c.result, 1, "1")
		if got := bob.decrypt(r.Text("root_token")); got != rootID {
			t.Errorf("got the root token %q, want %q", got, rootID)
		}
		s.Put("", "sys/init", obj{"root_token_pgp_key": "x"}).Refused(400, "already initialized")
	}
}

func TestRekeyEncryptsAtEveryNodeAndAfterTheKeyHasExpired(t *testing.T) {
	t.Parallel()
	for _, version := range []uint32{8, fsm.ClusterVersion} {
		for _, verify := range []bool{false, true} {
			c := newTwoNodes(t, version)
			amy, last := newPGPOwner(c.a), c.b
			if version == 8 { // the attempt stays with its node
				last = c.a
			}
			start := obj{"secret_shares": 1, "pgp_keys": arr{amy.public}, "require_verification": verify}
			nonce := c.a.Put("", "sys/rekey/init", start).Want(200).Is("pgp_fingerprints", arr{amy.fingerprint}).Text("nonce")
			last.Put("", "sys/rekey/init", oneShare).Refused(400, "already in progress")
			last.Put("", "sys/rekey/update", obj{"nonce": nonce, "key": "a"}).Is("pgp_fingerprints", arr{amy.fingerprint})
			c.keys.server.Clock = c.keys.server.Clock.Add(2 * time.Hour)
			step := obj{"nonce": nonce, "key": "b"}
			if !verify { // this step fails after the proof, and is then repeated
				last.Call("PUT", "", "sys/rekey/update", step, apitest.WrapHeader, "60").Refused(400, "wrapped")
			}
			r := last.Put("", "sys/rekey/update", step).Want(200).Is("pgp_fingerprints", arr{amy.fingerprint})
			amy.wantKey(r, "keys", 0, "new")
			last.Put("", "sys/rekey/update", step).Want(400)
		}
	}
}

func TestRekeyRefusesBeforeItBegins(t *testing.T) {
	t.Parallel()
	s, keys := newKeyServer(t, escrow)
	one := arr{newPGPOwner(s).public}
	s.Put("", "sys/rekey/init", obj{"secret_shares": 1, "pgp_keys": one, "backup": true}).Refused(400, "require_verification")
	s.Clock = s.Clock.Add(2 * time.Hour)
	for _, path := range []string{"sys/rekey/init", "sys/rotate/recovery/init", "sys/grove/unseal-keys"} {
		s.Put(rootID, path, obj{"secret_shares": 2, "pgp_keys": one}).Refused(400, "count mismatch")
		s.Put(rootID, path, obj{"secret_shares": 1, "pgp_keys": one}).Refused(400, "has expired")
	}
	s.Get("", "sys/rekey/init").Is("started", false).Is("required", 2)
	if len(keys.steps) > 0 {
		t.Errorf("got the steps %v, want none", keys.steps)
	}
}

func TestOnlyEmptyValuesMeanNoPGPKeys(t *testing.T) {
	t.Parallel()
	s, _ := newKeyServer(t, escrow)
	for _, wrong := range []any{obj{}, obj{"amy": "key"}, arr{obj{}}, arr{nil}, arr{""}, false, 0, " ", ","} {
		for _, path := range []string{"sys/rekey/init", "sys/rotate/recovery/init", "sys/grove/unseal-keys"} {
			s.Put(rootID, path, obj{"secret_shares": 1, "pgp_keys": wrong}).Refused(400, "pgp_keys")
		}
	}
	for _, none := range []any{nil, arr{}, ""} {
		s.Put("", "sys/rekey/init", obj{"secret_shares": 1, "pgp_keys": none}).Want(200).Is("started", true)
		s.Delete(rootID, "sys/rekey/init").Want(204)
	}
}

func TestRekeyInOneStepEncrypts(t *testing.T) {
	t.Parallel()
	s, _ := newKeyServer(t, escrow)
	amy := newPGPOwner(s)
	r := s.Put(rootID, "sys/grove/unseal-keys", obj{"secret_shares": 1, "pgp_keys": arr{amy.public}}).Want(200)
	amy.wantKey(r.Is("data.pgp_fingerprints", arr{amy.fingerprint}), "data.keys", 0, "new")
}

func TestGeneratedRootTokenIsEncryptedAtEveryNode(t *testing.T) {
	t.Parallel()
	c := newTwoNodes(t, fsm.ClusterVersion)
	amy := newPGPOwner(c.a)
	c.a.Put("", apitest.RootAttemptPath, obj{"pgp_key": amy.public, "otp": "x"}).Refused(400, "only one of")
	nonce := c.a.Put("", apitest.RootAttemptPath, obj{"pgp_key": amy.public}).Want(200).Is("otp", "").Text("nonce")
	c.b.Put("", apitest.RootUpdatePath, obj{"nonce": nonce, "key": "a"}).Is("pgp_fingerprint", amy.fingerprint)
	r := c.b.Put("", apitest.RootUpdatePath, obj{"nonce": nonce, "key": "b"}).Want(200)
	root := amy.decrypt(r.Text("encoded_token"))
	if strings.Contains(r.Raw, root) {
		t.Errorf("got the token in clear: %s", r.Raw)
	}
	c.a.Get(root, "auth/token/lookup-self").Want(200).Is("data.policies", arr{"root"})
}
