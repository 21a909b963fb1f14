package cli

import (
	"bytes"
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
	"golang.org/x/text/encoding/unicode"
)

// writePGPKeys returns the files of a new key pair, and its public key in base64. The file of the
// public key is in UTF-16, as PowerShell redirects output.
func writePGPKeys(t *testing.T) (publicFile, privateFile, inBase64 string) {
	var public, private bytes.Buffer
	e, err := openpgp.NewEntity("amy", "", "", &packet.Config{Algorithm: packet.PubKeyAlgoEdDSA})
	if err != nil || e.Serialize(&public) != nil || e.SerializePrivate(&private, nil) != nil {
		t.Fatal("cannot make a PGP key:", err)
	}
	inBase64 = base64.StdEncoding.EncodeToString(public.Bytes())
	text, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().Bytes([]byte(inBase64 + "\r\n"))
	publicFile, privateFile = filepath.Join(t.TempDir(), "public"), filepath.Join(t.TempDir(), "private")
	if os.WriteFile(publicFile, text, 0o600) != nil || os.WriteFile(privateFile, private.Bytes(), 0o600) != nil {
		t.Fatal("cannot write the PGP keys")
	}
	return publicFile, privateFile, inBase64
}

func TestPGPFlagsReachTheServer(t *testing.T) {
	t.Parallel()
	file, _, key := writePGPKeys(t)
	for want, args := range map[string][]string{
		`"pgp_keys":["KEY","KEY","KEY"]`:                      {"init", "-pgp-keys=" + file + ",@" + file, "-pgp-keys", file},
		`"recovery_pgp_keys":["KEY"],"recovery_shares":5`:     {"init", "-recovery-pgp-keys=" + file},
		`{"root_token_pgp_key":"KEY","secret_shares":0}`:      {"init", "-field=root_token", "-root-token-pgp-key=" + file},
		`{"pgp_keys":["KEY"],"require_verification":false,"s`: {"rotate-keys", "-init", "-pgp-keys=" + file},
		`"pgp_key":"KEY"`: {"generate-root", "-init", "-pgp-key=" + file},
	} {
		f := newFakeServer(t, respondWith(200, `{"root_token":"x"}`))
		r := runAt(t, f.URL, append([]string{"operator"}, args...)...)
		if sent, _ := f.requests(); r.code != 0 || !strings.Contains(strings.ReplaceAll(sent.body, key, "KEY"), want) {
			t.Errorf("%q: got %+v and the request %+v, want %s", args, r, sent, want)
		}
	}
}

func TestPGPFlagsAreRefusedBeforeAnyRequest(t *testing.T) {
	t.Parallel()
	file, private, _ := writePGPKeys(t)
	for want, args := range map[string][]string{
		"private key":          {"init", "-pgp-keys=" + private},
		"keybase pgp export":   {"init", "-pgp-keys=keybase:amy"},
		"want the name":        {"init", "-pgp-keys="},
		"no such file":         {"rekey", "-pgp-keys=" + file + "x"},
		"want one file":        {"init", "-root-token-pgp-key=" + file, "-root-token-pgp-key=" + file},
		"creates no keys that": {"init", "-field=root_token", "-pgp-keys=" + file},
		"-remove creates":      {"rekey", "-remove", "-pgp-keys=" + file},
		"-pgp-keys belongs":    {"rekey", "-nonce=n", "-pgp-keys=" + file, "key"},
		"-pgp-key belongs":     {"generate-root", "-nonce=n", "-pgp-key=" + file, "key"},
		"stores no copy":       {"rekey", "-init", "-backup", "-pgp-keys=" + file},
	} {
		f := newFakeServer(t, respondWith(200, "{}"))
		r := runAt(t, f.URL, append([]string{"operator"}, args...)...)
		if _, n := f.requests(); r.code == 0 || n > 0 || !strings.Contains(r.errOut, want) {
			t.Errorf("%q: got %+v after %d requests, want an error with %q and none", args, r, n, want)
		}
	}
}
