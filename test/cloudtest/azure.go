//go:build cloud && linux

package cloudtest

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// azureAuthority is the address of the tenant. With the tenant "adfs", the SDK does not ask
// Microsoft whether it knows the host.
const azureAuthority = "https://" + azureLoginHost + "/adfs"

// serveAzureLogin follows the discovery and the client credentials grant of OAuth.
func serveAzureLogin(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	switch {
	case strings.HasSuffix(r.URL.Path, "/.well-known/openid-configuration"):
		fmt.Fprintf(w,
			`{"issuer": "%[1]s", "authorization_endpoint": "%[1]s/authorize", "token_endpoint": "%[1]s/token"}`,
			azureAuthority)
	case r.FormValue("grant_type") == "client_credentials" && r.FormValue("client_id") == "grove" &&
		r.FormValue("client_secret") == "secret":
		fmt.Fprint(w, `{"token_type": "Bearer", "access_token": "access", "expires_in": 3600}`)
	default:
		w.WriteHeader(http.StatusUnauthorized)
		fmt.Fprint(w, `{"error": "invalid_client"}`)
	}
}

// azureVault follows the protocol of Key Vault for one RSA key with the version "v1".
type azureVault struct{ key *rsa.PrivateKey }

func (v azureVault) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Authorization") != "Bearer access" {
		w.Header().Set("WWW-Authenticate",
			fmt.Sprintf(`Bearer authorization=%q, resource="https://vault.azure.test"`, azureAuthority))
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	out, err := v.operate(r)
	if err != nil {
		w.WriteHeader(http.StatusBadRequest)
		fmt.Fprintf(w, `{"error": {"code": "BadParameter", "message": %q}}`, err)
		return
	}
	fmt.Fprintf(w, `{"kid": "https://%s/keys/seal/v1", "value": %q}`,
		azureVaultHost, base64.RawURLEncoding.EncodeToString(out))
}

func (v azureVault) operate(r *http.Request) ([]byte, error) {
	var body struct{ Alg, Value string }
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil || body.Alg != "RSA-OAEP-256" ||
		r.URL.Query().Get("api-version") == "" {
		return nil, fmt.Errorf("malformed request %+v", body)
	}
	in, err := base64.RawURLEncoding.DecodeString(body.Value)
	switch {
	case err != nil:
		return nil, err
	case r.URL.Path == "/keys/seal/wrapkey":
		return rsa.EncryptOAEP(sha256.New(), rand.Reader, &v.key.PublicKey, in, nil)
	case r.URL.Path == "/keys/seal/v1/unwrapkey":
		return rsa.DecryptOAEP(sha256.New(), nil, v.key, in, nil)
	}
	return nil, fmt.Errorf("no key at %s", r.URL.Path)
}

// startAzure adds a tenant and its Key Vault to services, and returns the options of their seal block.
func startAzure(t *testing.T, services *http.ServeMux) map[string]string {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	services.HandleFunc(azureLoginHost+"/", serveAzureLogin)
	services.Handle(azureVaultHost+"/", azureVault{key})
	return map[string]string{
		"tenant_id": "adfs", "client_id": "grove", "client_secret": "secret",
		"resource": "vault.azure.test", "vault_name": "grove", "key_name": "seal",
	}
}
