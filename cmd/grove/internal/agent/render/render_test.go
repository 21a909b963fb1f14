package render

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
)

// database issues numbered users with renewable leases, and has no other path.
type database struct {
	users atomic.Int32
	down  atomic.Bool
}

func (d *database) RoundTrip(r *http.Request) (*http.Response, error) {
	const lease = `{"lease_id":"l","renewable":true,"lease_duration":60,"data":{"name":"user%d"}}`
	status, body := 200, fmt.Sprintf(lease, 0)
	switch {
	case d.down.Load():
		status, body = 503, `{"errors":["no leader"]}`
	case r.URL.Path == "/v1/db/creds/app":
		body = fmt.Sprintf(lease, d.users.Add(1))
	case r.URL.Path != "/v1/sys/leases/renew":
		status, body = 404, `{"errors":[]}`
	}
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body)), Request: r}, nil
}

const userTemplate = `{{ with secret "db/creds/app" }}{{ .Data.name }}{{ end }}`

func newRenderer(t *testing.T, db *database, templates ...string) (*Renderer, *api.Client) {
	client, err := api.NewClient(&api.Config{Address: "http://localhost", HttpClient: &http.Client{Transport: db}})
	if err != nil {
		t.Fatal(err)
	}
	r := &Renderer{Log: hclog.NewNullLogger(), Retries: 12, OnComplete: func([]string) {}}
	for _, text := range templates {
		file := config.File{Path: filepath.Join(t.TempDir(), "out")}
		r.Templates = append(r.Templates, config.Template{Contents: text, Destination: file})
	}
	return r, client
}

func TestFileOutlastsOutagesAndABrokenNeighbor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var db database
		r, client := newRenderer(t, &db, `{{ secret "missing" }}`, userTemplate, userTemplate)
		go r.Run(t.Context(), client)
		for _, phase := range []struct {
			down bool
			want string
		}{{false, "user1"}, {true, "user1"}, {false, "user2"}} {
			db.down.Store(phase.down)
			keepalive.Pause(t.Context(), 30*time.Minute)
			for _, template := range r.Templates[1:] {
				if got := cmdtest.ReadFile(t, template.Destination.Path); got != phase.want {
					t.Fatalf("got %q, want %+v", got, phase)
				}
			}
		}
	})
}

func TestExitOnRetryFailureNamesTheCause(t *testing.T) {
	for text, want := range map[string]string{
		`{{ secret "missing" }}`: "no secret exists at missing",
		`{{ key "a" }}`:          "does not query Consul",
		`{{ file "/" }}`:         "outside of sandbox_path",
		`{{ (secret "db/creds/app").Data.name | parseInt }}`: "parsing [redacted]",
	} {
		synctest.Test(t, func(t *testing.T) {
			r, client := newRenderer(t, &database{}, text)
			r.ExitOnRetryFailure, r.Templates[0].Sandbox = true, t.TempDir()
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			if err := r.Run(ctx, client); !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %q", text, err, want)
			}
		})
	}
}
