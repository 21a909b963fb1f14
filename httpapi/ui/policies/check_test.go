package policies

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

func TestCheckDoesNotRunBesideAnother(t *testing.T) {
	p := &editorPages{checking: make(chan struct{}, 1)}
	p.checking <- struct{}{}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	c := &page.Context{Request: httptest.NewRequestWithContext(ctx, "POST", "/", nil)}
	if _, err := p.diagnoseInTurn(c, example); page.Status(err) != http.StatusTooManyRequests {
		t.Errorf("got %v, want status 429", err)
	}
}
