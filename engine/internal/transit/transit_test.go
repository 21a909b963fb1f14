package transit

import (
	"crypto/rsa"
	_ "embed"
	"encoding/base64"
	"encoding/json"
	"io"
	"maps"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
)

type values = engine.Values

// openBaoJSON has backups that OpenBao 2.6.2 has made, each with its results for the text "hello".
// The keys protect nothing.
//
//go:embed testdata/openbao.json
var openBaoJSON []byte

type vector struct {
	Name, Backup string
	Results      []values
}

func vectors(t testing.TB) (all []vector) {
	if err := json.Unmarshal(openBaoJSON, &all); err != nil {
		t.Fatal(err)
	}
	return all
}

// testMount is a mount whose RSA keys are all that of the vectors, because generating one takes seconds.
type testMount struct {
	*enginetest.TestMount
	backend *backend
	rsaKeys int // how many were asked for
}

func newMount(t *testing.T) *testMount {
	m := &testMount{backend: New().(*backend)}
	m.TestMount = enginetest.New(t, m.backend)
	m.backend.newRSAKey = func(io.Reader, int) (*rsa.PrivateKey, error) {
		m.rsaKeys++
		for _, v := range vectors(t) {
			if v.Name == "rsa" {
				c, err := decodeBackup(t.Context(), &engine.Request{Values: values{"backup": v.Backup}})
				if err != nil {
					return nil, err
				}
				return c.versions[1].private.(*rsa.PrivateKey), nil
			}
		}
		return nil, engine.ErrNotFound
	}
	return m
}

func b64(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

func with(v values, more ...values) values {
	all := values{}
	for _, m := range append([]values{v}, more...) {
		maps.Copy(all, m)
	}
	return all
}

var hello = b64("hello")

// encrypt encrypts "hello" with the key k.
func (m *testMount) encrypt(more ...values) string {
	m.Helper()
	return m.Write("encrypt/k", with(values{"plaintext": hello}, more...))["ciphertext"].(string)
}

func (m *testMount) wantReadable(ciphertexts ...string) {
	m.Helper()
	for _, c := range ciphertexts {
		m.Is(m.Write("decrypt/k", values{"ciphertext": c}), "plaintext", hello)
	}
}

func (m *testMount) refuses(text, path string, v values) {
	m.Helper()
	m.Refused(fsm.Invalid, text, engine.Write, path, v)
}

func (m *testMount) readKey() map[string]any { return m.Must(engine.Read, "keys/k", nil) }

func (m *testMount) backUp(name string) string {
	m.Helper()
	return m.Must(engine.Read, "backup/"+name, nil)["backup"].(string)
}

var movable = values{"exportable": true, "allow_plaintext_backup": true}

func TestResultsOfOpenBaoHoldAfterARestore(t *testing.T) {
	m := newMount(t)
	for _, v := range vectors(t) {
		m.Write("restore", values{"backup": v.Backup})
		m.Write("restore/copy-"+v.Name, values{"backup": m.backUp(v.Name)})
		for _, name := range []string{v.Name, "copy-" + v.Name} {
			m.Write("keys/"+name+"/config", values{"min_decryption_version": int64(map[string]int{"trimmed": 2}[v.Name])})
			for _, r := range v.Results {
				if r.Has("ciphertext") {
					m.Is(m.Write("decrypt/"+name, r), "plaintext", hello)
					continue
				}
				m.Is(m.Write("verify/"+name, with(r, values{"input": hello})), "valid", true)
				m.Is(m.Write("verify/"+name, with(r, values{"input": b64("hullo")})), "valid", false)
			}
		}
		if r := v.Results[0]; v.Name == "aes128" || v.Name == "xchacha" { // convergent
			m.Is(m.Write("encrypt/"+v.Name, with(r, values{"plaintext": hello})), "ciphertext", r["ciphertext"])
		}
	}
}

func TestEveryTypeUsesItsOwnResults(t *testing.T) {
	m := newMount(t)
	for _, typ := range keyTypes {
		if typ.isRSA() && typ != rsa4096Type {
			continue
		}
		m.Write("keys/"+typ.name, with(movable, values{"type": typ.name}))
		m.Write("restore/copy", values{"backup": m.backUp(typ.name)})
		in := values{"input": hello, "plaintext": hello}
		m.Is(m.Write("verify/copy", with(in, m.Write("hmac/"+typ.name, in))), "valid", true)
		if typ.encrypts() {
			m.Is(m.Write("decrypt/copy", m.Write("encrypt/"+typ.name, in)), "plaintext", hello)
		} else {
			m.refuses("not supported", "encrypt/"+typ.name, in)
		}
		if typ.signs() {
			m.Is(m.Write("verify/copy", with(in, m.Write("sign/"+typ.name, in))), "valid", true)
		} else {
			m.refuses("does not support signing", "sign/"+typ.name, in)
		}
		m.deleteKey("copy")
	}
}

func TestKeysAreSealed(t *testing.T) {
	m := newMount(t)
	m.Write("keys/k", movable)
	for _, part := range []string{"encryption-key", "hmac-key"} {
		m.NotStored(m.Must(engine.Read, "export/"+part+"/k", nil)["keys"].(map[string]string)["1"])
	}
	m.Sealer = nil
	m.Refused(fsm.Unavailable, "no key", engine.Write, "keys/k/rotate", nil)
}

func TestConvergentNonceCoversAssociatedData(t *testing.T) {
	m := newMount(t)
	m.Write("keys/k", values{"derived": true, "convergent_encryption": true})
	nonces := map[string]bool{}
	for _, message := range [][2]string{{"", "abc"}, {"x", "abc"}, {"y", "abc"}, {"xa", "bc"}, {"", "xabc"}} {
		in := values{"context": b64("c"), "associated_data": b64(message[0]), "plaintext": b64(message[1])}
		c := m.encrypt(in)
		if again := m.encrypt(in); again != c {
			t.Errorf("%q: got %s and %s, want equal ciphertexts", message, c, again)
		}
		nonce := c[len("vault:v1:"):][:16]
		if nonces[nonce] {
			t.Errorf("%q has the nonce of another message", message)
		}
		nonces[nonce] = true
	}
}

func TestRefusals(t *testing.T) {
	m := newMount(t)
	c := m.encrypt()
	m.Write("keys/derived", values{"derived": true})
	m.Write("keys/signer", values{"type": "ecdsa-p256"})
	m.Write("config/keys", values{"disable_upsert": true})
	in := values{"plaintext": hello, "input": hello, "ciphertext": c}
	for _, tc := range []struct {
		path, want string
		fields     values
	}{
		{"encrypt/derived", "missing 'context'", nil},
		{"encrypt/other", "key not found", nil},
		{"encrypt/k", "must be base64", values{"plaintext": "a secret"}},
		{"encrypt/k", "does not exist", values{"key_version": int64(1 << 32)}},
		{"encrypt/k", "missing batch input", values{"batch_input": []values{}}},
		{"decrypt/k", "too short", values{"ciphertext": "vault:v1:AAAA"}},
		{"decrypt/k", "too new", values{"ciphertext": "vault:v2:AAAA"}},
		{"decrypt/k", "version number", values{"ciphertext": "vault:v-1:AAAA"}},
		{"decrypt/k", "authentication failed", values{"associated_data": hello}},
		{"sign/signer", "none requires", values{"hash_algorithm": "none"}},
		{"sign/signer", "must be a hash", values{"prehashed": true, "input": ""}},
		{"verify/signer", "one of", nil},
		{"hmac/k/none", "unsupported algorithm", nil},
		{"keys/new", "requires derivation", values{"convergent_encryption": true}},
		{"keys/new", "not supported", values{"derived": true, "type": "rsa-4096"}},
		{"keys/new", "key_size", values{"key_size": int64(32)}},
		{"keys/" + strings.Repeat("n", maxNameLength+1), "the name of a key", nil},
		{"keys/k/config", "latest version", values{"min_decryption_version": int64(2)}},
		{"keys/k/trim", "keep_versions", values{"keep_versions": int64(1)}},
		{"keys/k/import", "existing key", nil},
		{"keys/k/import_version", "was imported", nil},
		{"keys/new/import", "not a key that is wrapped", values{"ciphertext": hello}},
		{"restore", "not one that", values{"backup": hello}},
	} {
		m.refuses(tc.want, tc.path, with(in, tc.fields))
	}
	if m.rsaKeys != 0 {
		t.Errorf("got %d RSA keys for refused requests, want 0", m.rsaKeys)
	}
}

func TestSoftDeletedKeyDoesNothing(t *testing.T) {
	m := newMount(t)
	m.Write("keys/k", movable)
	c := m.encrypt()
	m.Must(engine.Delete, "keys/k/soft-delete", nil)
	for _, path := range []string{"encrypt/k", "decrypt/k", "hmac/k", "keys/k/rotate"} {
		m.refuses("soft-deleted", path, values{"plaintext": hello, "input": hello, "ciphertext": c})
	}
	for _, path := range []string{"export/hmac-key/k", "backup/k"} {
		m.Refused(fsm.Invalid, "soft-deleted", engine.Read, path, nil)
	}
	m.Write("keys/k/soft-delete-restore", nil)
	m.wantReadable(c)
}

func TestImportTakesWhatAWrappedExportGives(t *testing.T) {
	m := newMount(t)
	m.Write("keys/target/import", with(m.Must(engine.Read, "wrapping_key", nil), values{"type": "rsa-4096"}))
	exported := func(path string) string {
		return m.Must(engine.Read, path, values{"format": "pem"})["keys"].(map[string]string)["1"]
	}
	m.Write("keys/k", nil)
	m.Refused(fsm.Invalid, "not exportable", engine.Read, "byok-export/target/k", nil)

	m.Write("keys/source", values{"type": "ecdsa-p256", "exportable": true})
	in := with(m.Write("sign/source", values{"input": hello}), values{"input": hello})
	delete(in, "key_version")
	m.Write("keys/copy/import", values{"type": "ecdsa-p256", "public_key": exported("export/public-key/source")})
	m.Is(m.Write("verify/copy", in), "valid", true)
	m.refuses("no private key", "sign/copy", in)

	wrapped := values{"ciphertext": exported("byok-export/target/source")}
	m.refuses("not of the type ed25519", "keys/other/import", with(wrapped, values{"type": "ed25519"}))
	m.refuses("check the wrapping key", "keys/copy/import_version", with(wrapped, values{"hash_function": "sha1"}))
	m.Write("keys/copy/import_version", wrapped)
	m.Is(m.Write("verify/source", with(in, m.Write("sign/copy", in))), "valid", true)
	m.refuses("cannot be changed", "keys/copy/import_version", with(wrapped, values{"version": int64(1)}))
}

func TestRepeatedCreationKeepsTheKey(t *testing.T) {
	m := newMount(t)
	kind := values{"type": "chacha20-poly1305", "derived": true}
	m.Write("keys/k", with(kind))
	m.Write("keys/mac", values{"type": "hmac", "key_size": int64(64)})
	for _, request := range []values{kind, {}, {"type": ""}, {"convergent_encryption": false}} {
		m.Warns("keys/k", with(request), "already existed")
	}
	m.Warns("keys/mac", values{"type": "hmac"}, "already existed")
	m.refuses("type=chacha20-poly1305", "keys/k", values{"type": "aes256-gcm96"})
	m.refuses("derived=true", "keys/k", values{"derived": false})
	m.refuses("convergent_encryption=false", "keys/k", with(kind, values{"convergent_encryption": true}))
	m.refuses("key_size=64", "keys/mac", values{"type": "hmac", "key_size": int64(32)})
	for _, name := range []string{"exportable", "allow_plaintext_backup"} {
		m.Warns("keys/k", values{name: false}, "already existed")
		m.Write("keys/k/config", values{name: true})
		m.Warns("keys/k", values{name: true}, "already existed")
		m.refuses(name+"=true", "keys/k", values{name: false})
	}

	m.Must(engine.Delete, "keys/k/soft-delete", nil)
	m.Has(m.Write("keys/k", with(kind)), values{"soft_deleted": true, "latest_version": 1})
}

func TestRepeatedImportAddsNoVersion(t *testing.T) {
	m := newMount(t)
	public := m.Must(engine.Read, "wrapping_key", nil)["public_key"]
	m.Write("keys/target/import", values{"type": "rsa-4096", "public_key": public})
	for _, keyType := range []string{"aes256-gcm96", "ed25519"} {
		source, path := "source-"+keyType, "keys/"+keyType
		m.Write("keys/"+source, values{"type": keyType, "exportable": true})
		m.Write("keys/"+source+"/rotate", nil)
		wrapped := func(version string) values {
			keys := m.Must(engine.Read, "byok-export/target/"+source, nil)["keys"].(map[string]string)
			return values{"ciphertext": keys[version]}
		}
		m.Write(path+"/import", with(wrapped("1"), values{"type": keyType}))
		for range 2 {
			m.Write(path+"/import_version", wrapped("2"))
		}
		m.refuses("version 1 of the key has this material", path+"/import_version", wrapped("1"))
		m.Is(m.Must(engine.Read, path, nil), "latest_version", 2)

		m.Write("keys/"+source+"/rotate", nil)
		m.Write(path+"/import_version", wrapped("3"))
		for _, first := range []int64{2, 3} {
			m.Write(path+"/config", values{"min_decryption_version": first, "min_encryption_version": first})
			m.Write(path+"/trim", values{"min_available_version": first})
		}
		m.refuses("a trimmed version", path+"/import_version", wrapped("1"))
		m.refuses("a trimmed version", path+"/import_version", wrapped("2"))
		m.Write("keys/"+source+"/rotate", nil)
		m.Write(path+"/import_version", wrapped("4"))
		m.Is(m.Must(engine.Read, path, nil), "latest_version", 4)
	}
}

func FuzzRestore(f *testing.F) {
	for _, v := range vectors(f) {
		text, _ := base64.StdEncoding.DecodeString(v.Backup)
		f.Add(string(text), "vault:v1:AAAA")
	}
	f.Fuzz(func(t *testing.T, backup, result string) {
		m := newMount(t)
		if _, err := m.Do(engine.Write, "restore/k", values{"backup": b64(backup)}); err != nil {
			m.Fails(fsm.Invalid, "", err)
			return
		}
		m.readKey()
		for _, path := range []string{"encrypt/k", "decrypt/k", "sign/k", "verify/k", "keys/k/config"} {
			in := values{"plaintext": hello, "input": hello, "ciphertext": result, "signature": result}
			if _, err := m.Do(engine.Write, path, in); err != nil {
				m.Fails(fsm.Invalid, "", err)
			}
		}
	})
}
