package autoauth

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/upstream"
)

func TestWatchSeesAChangeRightAfterTheLogin(t *testing.T) {
	accepts := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"auth":{"client_token":"t"}}`)
	}))
	defer accepts.Close()
	server, err := upstream.New(upstream.Config{
		Address: accepts.URL, LoadTLS: func() (*tls.Config, error) { return &tls.Config{}, nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "credential")
	for _, method := range []config.Method{
		{Type: config.JWT, Credential: config.Credential{Path: file}},
		{Type: config.Cert, Variables: map[string]string{"CLIENT_CERT": file}},
	} {
		method.MountPath, method.ReadPeriod, method.FollowsCredential = "auth/ci", time.Second, true
		for content, want := range map[string]error{"first": context.DeadlineExceeded, "second": errNewCredential} {
			cmdtest.WriteFile(t, file, "first")
			a := New(&method, server, hclog.NewNullLogger())
			if _, err := a.login(t.Context()); err != nil {
				t.Fatal(err)
			}
			cmdtest.WriteFile(t, file, content)
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				if got := a.watchCredential(ctx); !errors.Is(got, want) {
					t.Errorf("%s with the content %q: got %v, want %v", method.Type, content, got, want)
				}
			})
		}
	}
}
