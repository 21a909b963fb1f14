package textfile

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"strings"
	"testing"
)

func TestDERIsNamedAndConverted(t *testing.T) {
	der, err := x509.MarshalPKCS8PrivateKey(ed25519.NewKeyFromSeed([]byte(strings.Repeat("\xff", ed25519.SeedSize))))
	if err != nil {
		t.Fatal(err)
	}
	_, err = Decode(der)
	want := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	if got, _ := AsPEM(err); got != want || !strings.Contains(err.Error(), "DER") {
		t.Errorf("got %q and %v, want %q and an error that names DER", got, err, want)
	}
}
