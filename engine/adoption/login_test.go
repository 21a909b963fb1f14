package adoption

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
)

func TestOneCallSpendsABoundedNumberOfUses(t *testing.T) {
	for name, c := range map[string]struct {
		each, second     time.Duration // of the logins
		lookup, deadline time.Duration
		most, want       uint32
	}{
		"a fast server":       {most: 300, want: 256},
		"a slow server":       {each: time.Second, most: 300, want: 4},
		"one long pause":      {each: time.Millisecond, second: 4400 * time.Millisecond, most: 7, want: 7},
		"a near deadline":     {each: 3 * time.Second, deadline: slowLogin, most: 7, want: 1},
		"no time for a login": {lookup: 10 * time.Second, deadline: slowLogin, most: 7, want: 0},
	} {
		t.Run(name, func(t *testing.T) {
			var logins, elapsed atomic.Int64
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if strings.HasSuffix(r.URL.Path, "/lookup") {
					elapsed.Add(int64(c.lookup))
				} else if strings.HasSuffix(r.URL.Path, "/login") {
					if elapsed.Add(int64(c.each)); logins.Add(1) == 2 {
						elapsed.Add(int64(c.second))
					}
				}
				io.WriteString(w, `{"auth": {"client_token": "s.1"},
					"data": {"role_id": "id", "secret_id_accessor": "a", "secret_id_num_uses": 300}}`)
			}))
			defer server.Close()
			start := time.Now()
			now := func() time.Time { return start.Add(time.Duration(elapsed.Load())) }
			old, err := NewOldServer(fsm.AdoptionConfig{Address: server.URL, Namespace: "team"}, Credentials{}, Clock{Now: now})
			if err != nil {
				t.Fatal(err)
			}
			defer old.Close()
			ctx, cancel := context.WithTimeout(t.Context(), cmp.Or(c.deadline, time.Hour))
			defer cancel()
			got, err := old.SpendUses(ctx, "auth/approle/", engine.AppRoleLogin{Role: "r", RoleID: "id", SecretID: "s"}, c.most)
			if want := (engine.SpentUses{Spent: c.want, Left: c.most - c.want}); (err != nil) != (c.want == 0) || got != want {
				t.Errorf("got %+v, %v, want %+v", got, err, want)
			}
		})
	}
}
