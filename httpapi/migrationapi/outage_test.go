package migrationapi_test

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/adoption"
	"github.com/tokengrove/grove/fsm/token"
)

func TestRevocationDoesNotNeedTheOldServer(t *testing.T) {
	for _, path := range []string{"auth/token/revoke", "auth/token/revoke-orphan"} {
		t.Run(path, func(t *testing.T) {
			p := newPair(t)
			stolen := p.oldToken()
			p.down.Store(true)
			p.Post(root, path, obj{"token": stolen}).Want(204)
			p.down.Store(false)
			p.advance(time.Minute)
			p.Get(stolen, lookupSelf).Want(403)
			p.Get(p.oldToken(), lookupSelf).Want(200)
		})
	}
}

func TestTokenRevokesItselfWithoutTheOldServer(t *testing.T) {
	p := newPair(t)
	revoked, kept := p.oldToken(), p.oldToken()
	p.down.Store(true)
	p.Post(revoked, revokeSelf, nil).Want(204)
	p.Post(kept, revokeSelf, obj{"dry_run": true}).Want(503)
	p.Get(kept, revokeSelf).Want(503)
	p.down.Store(false)
	p.Get(revoked, lookupSelf).Want(403)
	p.Get(kept, lookupSelf).Want(200)

	p.down.Store(true)
	before := len(p.Store.Log)
	for guess := range 200 {
		p.Post(fmt.Sprint("hvs.guess", guess), revokeSelf, nil)
	}
	if writes := len(p.Store.Log) - before; writes > 50 {
		t.Errorf("a stranger caused %d writes, want at most one burst of 50", writes)
	}
}

// signed returns a long ID as Vault makes it, with a choice of the signature.
func signed(inner, signature string) string {
	payload := "\x0a" + string(rune(len(inner))) + inner + "\x10\x07"
	message := "\x08\x01\x12" + string(rune(len(signature))) + signature + "\x1a" + string(rune(len(payload))) + payload
	return "hvs." + base64.RawURLEncoding.EncodeToString([]byte(message))
}

func TestRevocationCoversEverySpellingOfAnID(t *testing.T) {
	p := newPair(t)
	inner := p.oldToken()
	if got := adoption.InnerID(token.ID(signed(inner, "a"))); string(got) != inner {
		t.Fatalf("got the inner ID %q, want %q", got, inner)
	}
	p.down.Store(true)
	p.Post(root, "auth/token/revoke", obj{"token": signed(inner, "a")}).Want(204)
	p.Get(signed(inner, "b"), lookupSelf).Want(403) // a token that is not barred gets 503 now
	p.down.Store(false)
	p.Get(inner, lookupSelf).Want(403)
}

func TestHangingOldServerRefusesNoRenewal(t *testing.T) {
	p := newPair(t)
	var hangs atomic.Bool
	released := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if hangs.Load() {
			<-released
			return
		}
		p.old.Handler.ServeHTTP(w, r)
	}))
	defer server.Close()
	defer close(released)
	p.url = server.URL
	p.start()
	tokens := make([]string, 160) // more than may ask and wait
	for i := range tokens {
		tokens[i] = p.oldToken()
		p.Get(tokens[i], lookupSelf).Want(200)
	}
	hangs.Store(true)
	var clients sync.WaitGroup
	for _, id := range tokens {
		clients.Go(func() {
			if r := p.Post(id, "auth/token/renew-self", nil); r.Status != 200 {
				t.Errorf("a renewal got status %d, want 200: %s", r.Status, r.Raw)
			}
		})
	}
	clients.Wait()
}
