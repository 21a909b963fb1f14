package proxy

import (
	"net"
	"net/http"
	"sync"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
)

func TestOnlyTheSizeOfHeadersIsLimited(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	t.Cleanup(serving.Wait)
	serving.Go(func() { _ = new(Proxy).Serve(t.Context(), l, config.Listener{RequiresHeader: true}) })
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+l.Addr().String(), nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header["A"] = make([]string, 2*http.DefaultMaxHeaderValueCount)
	response, err := new(http.Transport).RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusPreconditionFailed {
		t.Errorf("got %s, want the handler's 412", response.Status)
	}
}
