package webhook

import (
	"net/http/httptest"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
)

func TestCallsUseTheSuppliedNetwork(t *testing.T) {
	w := newTestMount(t)
	s, calls := receiver(t, httptest.NewServer, 204)
	w.Write("config", engine.Values{"allowed_urls": []string{s.URL}, "secret": secret, "timeout": maxTimeout})
	lease := w.register(engine.Values{"url": s.URL})
	if err := w.revoke(lease); err != nil { // leaves an open connection
		t.Fatal(err)
	}
	<-calls
	network := enginetest.NewNoNetwork()
	w.Outside = network.Outside
	if err := w.revoke(lease); err == nil || len(calls) > 0 {
		t.Errorf("got %v and %d calls, want an error and no call", err, len(calls))
	}
	network.WantDialed(t, s.Listener.Addr().String())
}

func TestSenderUsesTheSuppliedNetwork(t *testing.T) {
	t.Parallel()
	s, calls := receiver(t, httptest.NewServer, 204)
	sender, network := NewSender(), enginetest.NewNoNetwork()
	sender.Outside = network.Outside
	to := &Receiver{URL: s.URL, Config: config{AllowedURLs: []string{s.URL}, Timeout: maxTimeout}}
	if err := sender.Send(t.Context(), to, "id", nil); err == nil || len(calls) > 0 {
		t.Errorf("got %v and %d calls, want an error and no call", err, len(calls))
	}
	network.WantDialed(t, s.Listener.Addr().String())
}
