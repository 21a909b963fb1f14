package credential

import (
	"crypto/ed25519"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/vault/api"
	"golang.org/x/crypto/ssh"
)

func sshCertificate(t *testing.T, end uint64) string {
	_, key, _ := ed25519.GenerateKey(nil)
	signer, _ := ssh.NewSignerFromKey(key)
	c := &ssh.Certificate{Key: signer.PublicKey(), CertType: ssh.UserCert, ValidPrincipals: []string{"a"}, ValidBefore: end}
	if err := c.SignCert(rand.Reader, signer); err != nil {
		t.Fatal(err)
	}
	return string(ssh.MarshalAuthorizedKey(c))
}

func TestTermsFollowTheRealExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		end := time.Now().Add(time.Minute).Unix()
		identity := fmt.Sprintf(`{"data":{"ttl":3600,"token":%q}}`, jwt(`{"exp":%d}`, end))
		for name, c := range map[string]struct {
			body   string
			stored bool
			skew   time.Duration
			want   Terms
		}{
			"identity token":  {body: identity, want: Terms{TTL: time.Minute, Tied: true}},
			"clock is behind": {body: identity, skew: 40 * time.Second, want: Terms{TTL: 20 * time.Second, Tied: true}},
			"expired JWT":     {body: identity, skew: time.Hour, want: Terms{Tied: true}},
			"stored JWT":      {body: identity, stored: true},
			"SSH":             {body: fmt.Sprintf(`{"data":{"signed_key":%q}}`, sshCertificate(t, uint64(end))), want: Terms{TTL: time.Minute}},
			"tied X.509": {
				body: fmt.Sprintf(`{"data":{"certificate":"-","expiration":%d,"revoke_with_token":true}}`, end),
				want: Terms{TTL: time.Minute, Tied: true},
			},
			"secret ID": {body: `{"data":{"secret_id":"s","secret_id_ttl":60}}`, want: Terms{TTL: time.Minute}},
			"wrapped":   {body: `{"wrap_info":{"token":"t","ttl":60}}`, want: Terms{TTL: time.Minute}},
			"orphan":    {body: `{"auth":{"orphan":true,"lease_duration":60}}`, want: Terms{TTL: time.Minute}},
		} {
			secret, _ := parseSecret([]byte(c.body))
			if got, ok := TermsOf(secret, !c.stored, c.skew); got != c.want || ok == c.stored {
				t.Errorf("%s: got %+v, %t, want %+v", name, got, ok, c.want)
			}
		}
		forever := &api.Secret{Data: map[string]any{"signed_key": sshCertificate(t, ssh.CertTimeInfinity)}}
		if got, _ := TermsOf(forever, true, 0); got.TTL < 100*365*24*time.Hour {
			t.Errorf("got %s for a certificate without an end, want over 100 years", got.TTL)
		}
	})
}

// serverAhead answers with a limited token, and its clock is an hour ahead.
type serverAhead struct{}

func (serverAhead) RoundTrip(r *http.Request) (*http.Response, error) {
	return &http.Response{
		StatusCode: 200, Request: r, Header: http.Header{"Date": {time.Now().Add(time.Hour).UTC().Format(http.TimeFormat)}},
		Body: io.NopCloser(strings.NewReader(`{"auth":{"client_token":"t","num_uses":3}}`)),
	}, nil
}

func TestObserveReadsUsesAndTheServersClock(t *testing.T) {
	client, _ := api.NewClient(&api.Config{Address: "http://localhost", HttpClient: &http.Client{Transport: serverAhead{}}})
	var d Details
	secret, err := d.Observe(client).Logical().Write("auth/token/create", nil)
	if err != nil || secret.Auth.ClientToken != "t" || !d.Metered || d.Skew.Round(time.Minute) != time.Hour {
		t.Errorf("got %+v, %v, want a metered token and an hour", d, err)
	}
}
