package httpapi_test

import (
	"io"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestHangingRequestIsListedWithoutCredentials(t *testing.T) {
	t.Parallel()
	s, _ := newSlowServer(t)
	for path, want := range map[string]string{
		"sys/leases/renew/db/creds/a/MARKED": "sys/leases/renew/{url_lease_id}",
		"sys/grove/own/tokens/MARKED/rotate": "sys/grove/own/tokens/{accessor}/rotate",
		"auth/token/lookup-accessor/MARKED":  "auth/token/lookup-accessor/{accessor}",
	} {
		body, client := io.Pipe()
		r, answered := httptest.NewRequest("POST", "/v1/"+path, body), make(chan struct{})
		r.Header.Set("X-Vault-Token", rootID)
		go func() {
			defer close(answered)
			defer body.Close()
			s.Handler.ServeHTTP(httptest.NewRecorder(), r)
		}()
		if _, err := io.WriteString(client, "{"); err != nil { // returns once the node waits for the rest
			t.Fatalf("%s: %v", path, err)
		}
		running, slow := s.Get(rootID, "sys/in-flight-req").Want(200).Raw, s.Get(rootID, slowRequestsPath).Want(200).Raw
		if !strings.Contains(running, want) || strings.Contains(running+slow, "MARKED") {
			t.Errorf("got %s and %s, want %s and no credential", running, slow, want)
		}
		if got := strings.Count(slow, `"status":0`); got != 1 {
			t.Errorf("%s: got %d running requests in %s, want 1", path, got, slow)
		}
		client.Close()
		<-answered
	}
}
