package pgpkey

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/armor"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
)

var now = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// madeAgo configures a Curve25519 key of an age, which expires after a day.
func madeAgo(age time.Duration) *packet.Config {
	return &packet.Config{
		Algorithm: packet.PubKeyAlgoEdDSA, KeyLifetimeSecs: 86400, Time: func() time.Time { return now.Add(-age) },
	}
}

func newKey(t testing.TB, cfg *packet.Config) *openpgp.Entity {
	e, err := openpgp.NewEntity("amy", "", "", cfg)
	must(t, err)
	return e
}

func export(t testing.TB, e *openpgp.Entity) []byte {
	var b bytes.Buffer
	must(t, e.Serialize(&b))
	return b.Bytes()
}

func armored(t testing.TB, blockType string, packets []byte) []byte {
	var b bytes.Buffer
	w, err := armor.Encode(&b, blockType, map[string]string{"Comment": "a, b"})
	must(t, err)
	w.Write(packets)
	must(t, w.Close())
	return append(b.Bytes(), '\n')
}

func inBase64(b []byte) []byte { return base64.StdEncoding.AppendEncode(nil, b) }

func TestOwnerDecryptsWhateverFormTheKeyHad(t *testing.T) {
	e := newKey(t, madeAgo(time.Hour))
	must(t, e.SignIdentity("amy", newKey(t, madeAgo(time.Hour)), madeAgo(0)))
	amy := e.Identities["amy"]
	amy.Signatures = append(amy.Signatures, slices.Repeat(amy.Signatures[1:], maxSignatures)...) // of another person
	binary := export(t, e)
	text, encoded := armored(t, openpgp.PublicKeyType, binary), inBase64(binary)
	for name, data := range map[string][]byte{
		"binary":           binary,
		"armored":          text,
		"armored, Windows": append([]byte("\ufeff"), bytes.ReplaceAll(text, []byte("\n"), []byte("\r\n"))...),
		"base64":           encoded,
		"base64, Windows":  slices.Concat([]byte("\ufeff"), encoded[:76], []byte("\r\n"), encoded[76:], []byte(" \r\n")),
		"armor in base64":  inBase64(text),
	} {
		r, err := (&Checker{Now: now}).Check(data)
		if want := hex.EncodeToString(e.PrimaryKey.Fingerprint); err != nil || r.Fingerprint != want {
			t.Fatalf("%s: got %q, %v, want the fingerprint %s", name, r.Fingerprint, err, want)
		}
		message, err := r.Encrypt([]byte("secret"))
		must(t, err)
		read, err := openpgp.ReadMessage(bytes.NewReader(message), openpgp.EntityList{e}, nil, nil)
		must(t, err)
		if got, err := io.ReadAll(read.UnverifiedBody); err != nil || string(got) != "secret" || !read.IsEncrypted {
			t.Errorf("%s: got %q, %v, want the secret", name, got, err)
		}
	}
}

func TestUnusableKeysAreRefusedWithTheirCause(t *testing.T) {
	cfg := madeAgo(time.Hour)
	changed := func(change func(*openpgp.Entity)) []byte {
		e := newKey(t, cfg)
		change(e)
		return export(t, e)
	}
	good := export(t, newKey(t, cfg))
	text := armored(t, openpgp.PublicKeyType, good)
	var private bytes.Buffer
	must(t, newKey(t, cfg).SerializePrivate(&private, cfg))
	for name, c := range map[string]struct {
		data []byte
		want string
	}{
		"empty":            {nil, "not an OpenPGP public key"},
		"prose":            {[]byte("amy@example.com"), "not an OpenPGP public key"},
		"Keybase":          {[]byte("keybase:amy"), "keybase pgp export"},
		"oversize":         {make([]byte, MaxSize+1), "larger than 256 KiB"},
		"truncated":        {good[:len(good)-9], "damaged"},
		"altered":          {bytes.Replace(good, []byte("amy"), []byte("eve"), 1), "damaged"},
		"private":          {private.Bytes(), "private key"},
		"private, armored": {armored(t, openpgp.PrivateKeyType, private.Bytes()), "private key"},
		"private, second":  {slices.Concat(good, private.Bytes()), "private key"},
		"two":              {slices.Concat(good, good), "several keys"},
		"two, armored":     {slices.Concat(text, text), "several keys"},
		"expired":          {export(t, newKey(t, madeAgo(48*time.Hour))), "has expired"},
		"future":           {export(t, newKey(t, madeAgo(-time.Hour))), "check the clocks"},
		"weak":             {export(t, newKey(t, &packet.Config{RSABits: 1024})), "not supported"},
		"revoked":          {changed(func(e *openpgp.Entity) { must(t, e.RevokeKey(0, "", cfg)) }), "is revoked"},
		"only signs":       {changed(func(e *openpgp.Entity) { e.Subkeys = nil }), "no encryption subkey"},
		"revoked subkey": {
			changed(func(e *openpgp.Entity) { must(t, e.RevokeSubkey(&e.Subkeys[0], 0, "", cfg)) }), "no encryption subkey",
		},
		"many signatures": {
			changed(func(e *openpgp.Entity) { e.Subkeys = slices.Repeat(e.Subkeys, maxSignatures) }), "self-signatures",
		},
	} {
		if _, err := (&Checker{Now: now}).Check(c.data); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want an error with %q", name, err, c.want)
		}
	}
}

func TestKeysShareTheBoundOnSignatures(t *testing.T) {
	key, c := export(t, newKey(t, madeAgo(time.Hour))), Checker{Now: now}
	for range maxSignatures / 2 {
		_, err := c.Check(key)
		must(t, err)
	}
	if _, err := c.Check(key); err == nil {
		t.Error("got no error for a key beyond the bound")
	}
}

func FuzzCheck(f *testing.F) {
	nist, v6 := madeAgo(time.Hour), madeAgo(time.Hour)
	nist.Algorithm, nist.Curve = packet.PubKeyAlgoECDSA, packet.CurveNistP256
	v6.Algorithm, v6.V6Keys = packet.PubKeyAlgoEd25519, true
	for _, cfg := range []*packet.Config{madeAgo(time.Hour), nist, v6} {
		key := export(f, newKey(f, cfg))
		f.Add(key)
		f.Add(armored(f, openpgp.PublicKeyType, key))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if r, err := (&Checker{Now: now}).Check(data); err == nil {
			_, err = r.Encrypt([]byte("secret"))
			must(t, err)
		}
	})
}
