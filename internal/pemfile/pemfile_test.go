package pemfile

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"encoding/pem"
	"math/big"
	"slices"
	"strings"
	"testing"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

var (
	key      = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template = &x509.Certificate{IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCRLSign, SubjectKeyId: []byte{1}}
	ca       = must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))
	leaf     = must(x509.CreateCertificate(rand.Reader, &x509.Certificate{}, template, key.Public(), key))
	chain    = armor(Certificate, leaf) + armor(Certificate, ca)
)

func armor(label string, der []byte) string { return Encode([]*pem.Block{{Type: label, Bytes: der}}) }

func savedChains() map[string]string {
	tagged := func(content []byte) asn1.RawValue {
		return asn1.RawValue{Class: asn1.ClassContextSpecific, IsCompound: true, Bytes: content}
	}
	signedData := must(asn1.Marshal([]any{1, tagged(slices.Concat(ca, leaf))}))
	container := must(asn1.Marshal([]any{asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 7, 2}, tagged(signedData)}))
	return map[string]string{
		"byte order marks":    strings.ReplaceAll(chain, begin, "\ufeff"+begin),
		"indented":            "ca: |\n  " + strings.ReplaceAll(chain, "\n", "\r\n  "),
		"carriage returns":    strings.ReplaceAll(chain, "\n", "\r"),
		"one line":            strings.ReplaceAll(chain, "\n", ""),
		"copied out of JSON":  `"` + strings.ReplaceAll(chain, "\n", `\n`) + `"`,
		"a commented block":   strings.ReplaceAll(chain, begin, " "+begin) + "# " + armor(Certificate, ca),
		"PEM in base64":       base64.StdEncoding.EncodeToString([]byte(chain)),
		"DER":                 string(leaf) + string(ca),
		"DER in base64":       base64.StdEncoding.EncodeToString(slices.Concat(leaf, ca)) + "\n",
		"PKCS #7":             armor(pkcs7, container),
		"PKCS #7 of Windows":  armor(Certificate, container),
		"PKCS #7 without PEM": string(container),
	}
}

func TestSavedFormsReadTheSame(t *testing.T) {
	for name, text := range savedChains() {
		if got := string(Normalize(text)); got != chain {
			t.Errorf("%s: got %q, want %q", name, got, chain)
		}
	}
	if text := "subject=a\n" + chain; string(Normalize(text)) != text {
		t.Error("a regular file has changed")
	}
}

func TestDisabledBlocksStayDisabled(t *testing.T) {
	active, other := armor(Certificate, leaf), armor(Certificate, ca)
	disabled := []string{
		"// " + other, "DISABLED " + other, "-" + other, "# ----- " + other, armor("DISABLED CERTIFICATE", ca),
		strings.Replace(other, "END ", "END OLD ", 1), "# " + strings.ReplaceAll(chain, "\n", "") + "\n",
	}
	for _, text := range disabled {
		if blocks, _ := Decode(" " + active + text); len(blocks) != 1 {
			t.Errorf("%q: got %d blocks, want only the active one", text, len(blocks))
		}
	}
	for _, text := range append(disabled, "  "+other, "\ufeff"+other, armor("TRUSTED CERTIFICATE", ca)) {
		for _, bundle := range []string{active + text, text + active} {
			if got := string(Normalize(bundle)); got != bundle {
				t.Errorf("got %q, want %q", got, bundle)
			}
		}
	}
}

func TestDERGetsItsType(t *testing.T) {
	for want, der := range map[string][]byte{
		Request:      must(x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)),
		CRL:          must(x509.CreateRevocationList(rand.Reader, &x509.RevocationList{Number: big.NewInt(1)}, template, key)),
		PrivateKey:   must(x509.MarshalPKCS8PrivateKey(key)),
		"PUBLIC KEY": must(x509.MarshalPKIXPublicKey(key.Public())),
	} {
		if got := must(Decode(string(der)))[0].Type; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestErrorsNameTheCause(t *testing.T) {
	for want, text := range map[string]string{
		"not its name":              "/etc/ca.pem",
		"want a PEM block":          "",
		"block 2: its BEGIN or END": chain[:len(chain)-40],
		"base64 is damaged":         strings.Replace(chain, "\nM", "\n!", 1),
		"sent as text":              strings.ToValidUTF8(string(ca), "\ufffd"),
		"PKCS #12":                  string(must(asn1.Marshal([]any{3, []int{}}))),
	} {
		if _, err := Decode(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	for _, text := range savedChains() {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if blocks, err := Decode(text); err == nil && len(blocks) == 0 {
			t.Error("got neither a block nor an error")
		}
	})
}

func TestLongBundleInDERIsComplete(t *testing.T) {
	if blocks, err := Decode(strings.Repeat(string(ca), 1500)); len(blocks) != 1500 || err != nil {
		t.Errorf("got %d blocks and %v, want 1500", len(blocks), err)
	}
}
