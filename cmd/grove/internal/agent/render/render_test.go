package render

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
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
	"github.com/tokengrove/grove/cmd/grove/internal/agent/credential"
	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
)

// database issues numbered users with renewable leases, and numbered certificates.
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
	case r.URL.Path == "/v1/pki/sign/app":
		body = fmt.Sprintf(`{"data":{"certificate":"-----BEGIN CERTIFICATE-----%d-----END CERTIFICATE-----"}}`, d.users.Add(1))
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
	client.SetToken("login")
	r.Store = credential.NewStore(credential.Config{Client: func(string) *api.Client { return client }, Log: r.Log})
	t.Cleanup(r.Store.Close)
	login := credential.Answer{Key: credential.Key{Source: credential.Login}, Body: []byte(`{"auth":{"client_token":"login"}}`)}
	if _, err := r.Store.Add(login, keepalive.Lifetime{}, false); err != nil {
		t.Fatal(err)
	}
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

func TestNextCSRWaitsUntilTheCertificateIsDue(t *testing.T) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		const call = `{{ pkiCert "pki/sign/app" (print "csr=" (file "csr")) }}`
		var db database
		r, client := newRenderer(t, &db, call+call+`{{ pkiCert "pki/sign/app" "csr=other" }}`)
		r.StaticInterval, r.Templates[0].Command.Args = time.Minute, []string{"prepare"}
		r.RunCommand = func(*config.Command) { cmdtest.WriteFile(t, "csr", fmt.Sprint(db.users.Load())) }
		r.RunCommand(nil)
		go r.Run(t.Context(), client)
		for _, want := range []int32{2, 4} {
			if keepalive.Pause(t.Context(), 45*time.Second); db.users.Load() != want {
				t.Fatalf("got %d certificates, want %d", db.users.Load(), want)
			}
		}
	})
}

func TestWriteToFileFollowsLinksAndIsReadBack(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(os.Symlink("real", "inner"), os.Symlink("inner", "link")); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"created", "replaced"} {
		synctest.Test(t, func(t *testing.T) {
			r, client := newRenderer(t, &database{}, `{{ writeToFile "link" "" "" "2600" "`+want+`" }}{{ file "./link" }}`)
			go r.Run(t.Context(), client)
			synctest.Wait()
			for _, path := range []string{"real", r.Templates[0].Destination.Path} {
				if got := cmdtest.ReadFile(t, path); got != want {
					t.Errorf("%s: got %q, want %q", path, got, want)
				}
			}
		})
	}
}

func TestWriteToFileInAFolderThatIsNotWritable(t *testing.T) {
	if os.Getuid() == 0 {
		t.Skip("ROOT MAY WRITE TO EVERY FOLDER: WRITING IN PLACE IS NOT TESTED")
	}
	dir := t.TempDir()
	o := output{File: config.File{Path: dir + "/key", Mode: 0o600}, content: []byte("{{ new"), mayOverwrite: true}
	cmdtest.WriteFile(t, o.Path, "the old content")
	os.Chmod(dir, 0o500)
	defer os.Chmod(dir, 0o700)
	for _, want := range []bool{true, false} {
		changed, err := o.write()
		if got := cmdtest.ReadFile(t, o.Path); err != nil || changed != want || got != string(o.content) {
			t.Errorf("got %q, %t, %v, want %q, %t", got, changed, err, o.content, want)
		}
	}
}

func TestBrokenFileDelaysOnlyTheFirstVariables(t *testing.T) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		r, client := newRenderer(t, &database{}, userTemplate, `{{ file "input" }}`)
		var got string
		r.Templates[0].Variable, r.OnComplete = "U", func(variables []string) { got = variables[0] }
		wantAfterLogin := func(want string) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if r.Run(ctx, client); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		wantAfterLogin("")
		cmdtest.WriteFile(t, "input", "text")
		wantAfterLogin("U=user1")
		os.Remove("input")
		r.Store.ReleaseUnused(credential.Template, func(string) bool { return false })
		wantAfterLogin("U=user2")
	})
}

func TestExitOnSyntaxError(t *testing.T) {
	r, client := newRenderer(t, &database{}, "{{ bad")
	r.ExitOnSyntaxError = true
	ctx, cancel := context.WithTimeout(t.Context(), cmdtest.Timeout)
	defer cancel()
	if err := r.Run(ctx, client); !errors.Is(err, errSyntax) {
		t.Errorf("got %v, want %v", err, errSyntax)
	}
}

func TestSecretMayHaveTheNameOfASection(t *testing.T) {
	for route, want := range map[string]string{"kv/data": "kv/data/data", "kv/data/a": "kv/data/a", "kv/a": "kv/data/a"} {
		if got := kvRoute("kv/", route, "data"); got != want {
			t.Errorf("%s: got %s, want %s", route, got, want)
		}
	}
}
