package transittest

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
)

// fakeEngine follows the API of the transit engine for one key. Its ciphertexts are random names of
// the plaintexts that it remembers.
type fakeEngine struct {
	mu             sync.Mutex
	latest, oldest int // versions of the key
	tokenSeconds   int // that a renewal grants
	plaintexts     map[string]string
}

func newFakeEngine() *fakeEngine {
	return &fakeEngine{latest: 1, oldest: 1, tokenSeconds: 86400, plaintexts: map[string]string{}}
}

// requestBody has the fields of all requests.
type requestBody struct {
	Plaintext, Ciphertext string
	Oldest                int `json:"min_decryption_version"`
}

func (e *fakeEngine) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var body requestBody
	status, answer := http.StatusBadRequest, `{"errors": ["failed to parse JSON input"]}`
	if json.NewDecoder(r.Body).Decode(&body) == nil && (r.Method == http.MethodPut || r.Method == http.MethodPost) {
		status, answer = e.answer(r.Header.Get("X-Vault-Token"), strings.TrimPrefix(r.URL.Path, "/v1/"), body)
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	fmt.Fprintln(w, answer)
}

func (e *fakeEngine) answer(token, path string, body requestBody) (status int, answer string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case token == Token && path == "auth/token/renew-self":
		return http.StatusOK, fmt.Sprintf(`{"auth": {"client_token": %q, "renewable": true, "lease_duration": %d}}`,
			Token, e.tokenSeconds)
	case token == Token && path == Mount+"/encrypt/"+Key:
		ciphertext := fmt.Sprintf("vault:v%d:%s", e.latest, rand.Text())
		e.plaintexts[ciphertext] = body.Plaintext
		return http.StatusOK, fmt.Sprintf(`{"data": {"ciphertext": %q, "key_version": %d}}`, ciphertext, e.latest)
	case token == Token && path == Mount+"/decrypt/"+Key:
		return e.decrypt(body.Ciphertext)
	case token == rootToken && path == Mount+"/keys/"+Key+"/rotate":
		e.latest++
		return http.StatusOK, "{}"
	case token == rootToken && path == Mount+"/keys/"+Key+"/config":
		e.oldest = body.Oldest
		return http.StatusOK, "{}"
	}
	return http.StatusForbidden, `{"errors": ["permission denied"]}`
}

func (e *fakeEngine) decrypt(ciphertext string) (status int, answer string) {
	var version int
	plaintext, known := e.plaintexts[ciphertext]
	if _, err := fmt.Sscanf(ciphertext, "vault:v%d:", &version); err != nil || !known {
		return http.StatusBadRequest, `{"errors": ["cipher: message authentication failed"]}`
	}
	if version < e.oldest {
		return http.StatusBadRequest, `{"errors": ["ciphertext or signature version is disallowed by ` +
			`policy (too old)"]}`
	}
	return http.StatusOK, fmt.Sprintf(`{"data": {"plaintext": %q}}`, plaintext)
}
