package cert

import (
	"crypto/x509"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
)

func TestOCSPUsesTheSuppliedNetwork(t *testing.T) {
	w := newTestMount(t, values{"ocsp_enabled": true, "ocsp_max_retries": int64(0)})
	r, network := w.responder(), enginetest.NewNoNetwork()
	w.presentCert(w.ca.Issue("bob", func(c *x509.Certificate) { c.OCSPServer = []string{r.URL} }))
	w.Outside = network.Outside
	w.Refused(fsm.Unavailable, "cannot be reached", engine.Write, "login", nil)
	network.WantDialed(t, r.Listener.Addr().String())
	if n := r.requests.Load(); n != 0 {
		t.Errorf("the responder got %d requests, want none", n)
	}
}
