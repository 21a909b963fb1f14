package kvapi_test

import (
	"context"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// send makes a request whose client leaves when ctx ends.
func (s server) send(ctx context.Context, method, id, path, body string) *httptest.ResponseRecorder {
	r, w := httptest.NewRequestWithContext(ctx, method, "/v1/"+path, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("X-Vault-Token", id)
	s.Handler.ServeHTTP(w, r)
	return w
}

// hookedStore calls onBarrier after each read barrier.
type hookedStore struct {
	*apitest.Store
	onBarrier func()
}

func (s hookedStore) Barrier(ctx context.Context) error {
	defer s.onBarrier()
	return s.Store.Barrier(ctx)
}

func TestLongWorkEndsWithItsClient(t *testing.T) {
	s := newServer(t)
	deep := "top/" + strings.Repeat("a/", 200) + "s"
	s.write(deep)
	id := s.TokenWithPolicy(everyRight + rule("sys/capabilities-self", "update"))
	for _, rq := range [][3]string{
		{"POST", "sys/grove/kv/delete", `{"path": "secret/top/"}`},
		{"POST", "sys/grove/kv/move", `{"from": "secret/top/", "to": "secret/new/"}`},
		{"LIST", "secret/metadata/?recursive=true", ""},
		{"POST", "sys/capabilities-self", `{"paths": "` + strings.Repeat("a,", 200) + `a"}`},
	} {
		ctx, leave := context.WithCancel(t.Context())
		s.Configure(func(c *httpapi.Config) { c.Store = hookedStore{s.Store, leave} })
		if w := s.send(ctx, rq[0], id, rq[1], rq[2]); w.Code != 503 {
			t.Errorf("%s without its client: got %d %.200s, want 503", rq[1], w.Code, w.Body)
		}
	}
	s.wantSecrets(deep)
}

// revokingContext calls revoke when long work first asks whether its client has left.
type revokingContext struct {
	context.Context
	revoke *func()
}

func (c revokingContext) Err() error {
	if f := *c.revoke; f != nil {
		*c.revoke = nil
		f()
	}
	return nil
}

func TestLongWorkEndsWithItsToken(t *testing.T) {
	s := newServer(t)
	s.write("top/" + strings.Repeat("a/", 200) + "s")
	id := s.TokenWithPolicy(everyRight)
	revoke := func() { s.Post(root, "auth/token/revoke", obj{"token": id}).Want(204) }
	if w := s.send(revokingContext{t.Context(), &revoke}, "LIST", id, "secret/metadata/?recursive=true", ""); w.Code != 403 {
		t.Errorf("got %d %.200s, want 403", w.Code, w.Body)
	}
	// The request that takes the last use is still served.
	s.List(s.TokenWithPolicy(everyRight, obj{"num_uses": 1}), "secret/metadata?recursive=true").Want(200)
}

func TestLongerNamesCountForTheSizeOfACopy(t *testing.T) {
	s := newServer(t)
	s.write("a/0/s")
	for i := range 12 { // each round doubles the folder
		s.copyFolder(root, "secret/a/", "secret/b/").Want(200)
		s.Post(root, "sys/grove/kv/move", obj{"from": "secret/b/", "to": fmt.Sprintf("secret/a/%d/", i+1)}).Want(200)
	}
	s.copyFolder(root, "secret/a/", "secret/"+strings.Repeat("n", 1900)+"/").Refused(400, "more than 12 MiB")
}
