package transit

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
)

func TestOnlyANewKeyRefusesAUselessContext(t *testing.T) {
	for name, isNew := range map[string]bool{"new": true, "made beside an old server": false} {
		t.Run(name, func(t *testing.T) {
			m := newMount(t)
			create := func(h engine.Handler, v values) {
				rq := m.Request(engine.Write, "", v)
				rq.SupportsVersion = func(uint32) bool { return isNew }
				if _, err := m.Serve(t.Context(), rq, h); err != nil {
					t.Fatal(err)
				}
			}
			create(m.backend.createKey, values{"name": "plain"})
			create(m.backend.createKey, values{"name": "derived", "derived": true})
			create(m.backend.createKey, values{"name": "signer", "type": "ed25519"})
			create(m.backend.encrypt, values{"name": "upserted", "plaintext": hello})
			check := func(path string, v values, text string) {
				t.Helper()
				if isNew {
					m.Refused(fsm.Invalid, text, engine.Write, path, v)
				} else {
					m.Warns(path, v, text)
				}
			}
			in := with(values{"plaintext": hello, "input": hello, "context": hello}, m.Write("encrypt/plain", values{"plaintext": hello}))
			for _, path := range []string{
				"encrypt/plain", "encrypt/upserted", "decrypt/plain", "rewrap/plain", "datakey/wrapped/plain", "sign/signer",
			} {
				check(path, in, "not derived")
			}
			check("verify/signer", with(in, m.Write("sign/signer", values{"input": hello})), "not derived")
			check("hmac/derived", in, "never derived")
			check("verify/derived", with(in, m.Write("hmac/derived", values{"input": hello})), "never derived")
			for _, field := range []string{"context", "associated_data"} {
				check("encrypt/plain", values{field: hello, "batch_input": []values{{"plaintext": hello}}}, "beside batch_input")
			}
			items := m.Write("decrypt/plain", values{"batch_input": []values{in}})["batch_results"].([]result)
			if refused := items[0]["error"] != nil; refused != isNew {
				t.Errorf("got the item %v, want it refused: %v", items[0], isNew)
			}
		})
	}
}

func TestFieldsWithoutEffectGetAWarning(t *testing.T) {
	m := newMount(t)
	m.Write("keys/signer", values{"type": "ed25519"})
	mac := m.Write("hmac/signer", values{"input": hello})
	m.Is(m.Write("verify/signer", with(mac, values{"input": hello, "marshaling_algorithm": "raw"})), "valid", true)

	unusual := values{"signature_algorithm": "ed25519", "prehashed": true, "input": ""}
	m.Warns("sign/signer", unusual, "no RSA key")
	m.Is(m.Write("verify/signer", with(unusual, mac, m.Write("sign/signer", unusual))), "valid", true)
	m.Advises("keys/missing/soft-delete-restore", nil, "no such key")
	m.Write("cache-config", values{"size": int64(50)})
	m.Is(m.Must(engine.Read, "cache-config", nil), "size", int64(50))
}

const oldSecret, oldNonce = "0123456789abcdef0123456789abcdef", "twelve bytes"

// oldBackup returns a backup of oldSecret, which has no HMAC key.
func oldBackup(policy string) values {
	return values{"backup": b64(fmt.Sprintf(`{"policy": {%s, "exportable": true, "allow_plaintext_backup": true,
		"latest_version": 1, "keys": {"1": {"key": %q}}}}`, policy, b64(oldSecret)))}
}

func oldHMAC(input string) []byte {
	mac := hmac.New(sha256.New, []byte(oldSecret))
	mac.Write([]byte(input))
	return mac.Sum(nil)
}

func TestLegacyKeysDecrypt(t *testing.T) {
	const convergent = `"derived": true, "convergent_encryption": true, `
	byCounter := oldHMAC("\x00\x00\x00\x00hello\x00\x00\x01\x00")
	byHKDF, _ := hkdf.Key(sha256.New, []byte(oldSecret), nil, "hello", 32)
	for _, c := range []struct {
		policy, prefix, nonce string
		key                   []byte
	}{
		{`"derived": true, "kdf": 0`, "vault:v1:", oldNonce, byCounter},
		{`"derived": true, "kdf": 1, "AllowImportedKeyRotation": true`, "vault:v1:", oldNonce, byCounter},
		{convergent + `"kdf": 0`, "vault:v1:", "", byCounter},
		{convergent + `"kdf": 1, "convergent_version": 2`, "vault:v1:", oldNonce, byHKDF},
		{`"version_template": "app/{{version}}/"`, "app/1/", oldNonce, []byte(oldSecret)},
	} {
		t.Run(c.policy, func(t *testing.T) {
			m := newMount(t)
			m.Write("restore/first", oldBackup(c.policy))
			m.Write("restore/k", values{"backup": m.backUp("first")})
			m.Is(m.readKey(), "type", "aes256-gcm96")
			aead, _ := newGCM(c.key)
			body := aead.Seal([]byte(c.nonce), []byte(oldNonce), []byte("hello"), nil)
			in := values{"ciphertext": c.prefix + b64(string(body)), "context": hello, "nonce": b64(oldNonce)}
			m.Is(m.Write("decrypt/k", in), "plaintext", hello)
			m.refuses("no HMAC key", "hmac/k", values{"input": hello})
			if strings.HasPrefix(c.policy, convergent) {
				m.refuses("only decrypts", "rewrap/k", in)
			}
			m.rotate()
			m.Is(m.Write("decrypt/k", with(in, m.Write("rewrap/k", in))), "plaintext", hello)
		})
	}
}

func TestHMACKeyOfVaultKeepsItsType(t *testing.T) {
	m := newMount(t)
	m.Write("restore/k", oldBackup(`"type": 11, "key_size": 32`))
	m.Is(m.Write("hmac/k", values{"input": hello}), "hmac", "vault:v1:"+b64(string(oldHMAC("hello"))))
}

func TestEmptyHashAlgorithmVerifiesWithAlgorithm(t *testing.T) {
	m := newMount(t)
	m.Write("keys/k", values{"type": "ecdsa-p256"})
	in := values{"input": hello, "hash_algorithm": "", "algorithm": "sha2-512"}
	m.Is(m.Write("verify/k", with(in, m.Write("sign/k/sha2-512", values{"input": hello}))), "valid", true)
}

func TestPKCS1v15NeedsASetting(t *testing.T) {
	m := newMount(t)
	m.Write("keys/k", values{"type": "rsa-4096"})
	private, _ := m.backend.newRSAKey(nil, 0)
	//lint:ignore SA1019 Vault encrypts with it
	body, _ := rsa.EncryptPKCS1v15(rand.Reader, &private.PublicKey, []byte("hello"))
	old, padding := values{"ciphertext": "vault:v1:" + b64(string(body))}, values{"padding_scheme": "pkcs1v15"}
	m.Write("keys/k/config", movable)
	const setting = "allow_pkcs1v15_decryption"
	m.refuses(setting, "decrypt/k", with(old, padding))
	m.refuses(setting, "rewrap/k", with(old, values{"decrypt_padding_scheme": "pkcs1v15"}))
	m.Is(m.Write("keys/k/config", values{setting: true}), setting, true)
	m.refuses("authentication failed", "decrypt/k", old)
	m.Is(m.Write("decrypt/k", with(old, padding)), "plaintext", hello)
	rewrapped := m.Write("rewrap/k", with(old, values{"decrypt_padding_scheme": "pkcs1v15"}))
	m.Write("keys/k/config", values{setting: false})
	m.refuses(setting, "decrypt/k", with(old, padding))
	m.Is(m.Write("decrypt/k", with(rewrapped, padding)), "plaintext", hello)
}

func TestCertificateStaysWithItsVersion(t *testing.T) {
	m := newMount(t)
	m.Write("keys/k", with(movable, values{"type": "ed25519"}))
	block, _ := pem.Decode([]byte(m.Write("keys/k/csr", m.Write("keys/k/csr", nil))["csr"].(string)))
	csr, err := x509.ParseCertificateRequest(block.Bytes)
	if err != nil || csr.CheckSignature() != nil {
		t.Fatalf("got %v, want a signed CSR", err)
	}
	empty := &x509.Certificate{}
	der, err := x509.CreateCertificate(rand.Reader, empty, empty, csr.PublicKey, ed25519.NewKeyFromSeed([]byte(oldSecret)))
	if err != nil {
		t.Fatal(err)
	}
	chain := formatChain([][]byte{der})
	saved := values{"certificate_chain": "\uFEFF" + strings.ReplaceAll(chain, "\n", "\r\n  ")}
	m.Write("keys/k/set-certificate", saved)
	m.rotate()
	m.refuses("not for this version", "keys/k/set-certificate", saved)
	m.refuses("holds a CERTIFICATE", "keys/other/import", values{"type": "ED25519", "public_key": chain})
	m.Write("restore/copy", values{"backup": m.backUp("k")})
	m.Is(m.Must(engine.Read, "export/certificate-chain/copy", nil), "keys", map[string]string{"1": chain, "2": ""})
}

// ed25519AsECKey is oldSecret in PKCS #8, as an EC key on the curve 1.3.101.112.
const ed25519AsECKey = "\x30\x3c\x02\x01\x00\x30\x0e\x06\x07\x2a\x86\x48\xce\x3d\x02\x01\x06\x03\x2b\x65\x70" +
	"\x04\x27\x30\x25\x02\x01\x01\x04\x20" + oldSecret

func FuzzStandardPKCS8(f *testing.F) {
	f.Add(ed25519AsECKey)
	f.Fuzz(func(t *testing.T, der string) {
		got := standardPKCS8([]byte(der))
		if _, err := x509.ParsePKCS8PrivateKey(got); err != nil && (string(got) != der || der == ed25519AsECKey) {
			t.Errorf("%x: got %v, want a standard key", der, err)
		}
	})
}
