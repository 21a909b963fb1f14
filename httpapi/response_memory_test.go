package httpapi_test

import (
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/field"
)

// stalledClient reports the status of its response, and then does not read the body.
type stalledClient struct {
	*httptest.ResponseRecorder
	status chan<- int
	resume <-chan struct{}
}

func (c stalledClient) Write(b []byte) (int, error) {
	c.status <- c.Code
	<-c.resume
	return len(b), nil
}

func TestUnreadResponsesAreBounded(t *testing.T) {
	t.Parallel()
	for path, size := range map[string]int{"cubbyhole/large": 1 << 20, "sys/policies/acl/large": 1 << 19} {
		t.Run(path, func(t *testing.T) {
			s := apitest.NewServer(t, func(c *httpapi.Config) { c.Limits.BodyBytes = field.MaxBody })
			const rule = `path "a" { capabilities = ["read"] } #`
			s.Post(rootID, path, obj{"policy": rule + strings.Repeat("x", size-len(rule))}).Want(204)
			status, resume := make(chan int), make(chan struct{})
			var clients sync.WaitGroup
			held := 0
			for ; held <= field.MaxBody/2; held += size {
				r := httptest.NewRequest("GET", "/v1/"+path, nil)
				r.RemoteAddr = s.Remote
				r.Header.Set("X-Vault-Token", rootID)
				clients.Go(func() { s.Handler.ServeHTTP(stalledClient{httptest.NewRecorder(), status, resume}, r) })
				if <-status != 200 {
					break
				}
			}
			if held == 0 || held > field.MaxBody/2 {
				t.Errorf("one client holds %d bytes of responses, want some and at most %d", held, field.MaxBody/2)
			}
			s.Get(rootID, path).Refused(503, "memory for large responses")
			s.Get(rootID, "auth/token/lookup-self").Want(200)
			stalled := s.Remote
			s.Remote = "192.0.2.200:1"
			s.Get(rootID, path).Want(200)

			close(resume)
			clients.Wait()
			s.Remote = stalled
			s.Get(rootID, path).Want(200)
		})
	}
}
