package autoauth

import (
	"context"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/upstream"
	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
)

// slowServer takes a time for each login. It never answers the requests that arrive before silentUntil.
type slowServer struct {
	loginTime   time.Duration
	silentUntil time.Time
	logins      int
}

func (s *slowServer) RoundTrip(r *http.Request) (*http.Response, error) {
	var delay time.Duration
	if strings.HasSuffix(r.URL.Path, "/login") {
		s.logins++
		delay = s.loginTime
	}
	if time.Now().Before(s.silentUntil) {
		delay = time.Hour
	}
	if !keepalive.Pause(r.Context(), delay) {
		return nil, r.Context().Err()
	}
	body := strings.NewReader(`{"auth":{"client_token":"t"}}`)
	return &http.Response{StatusCode: 200, Body: io.NopCloser(body), Request: r}, nil
}

func TestUrgentLoginIsRepeatedOnlyAtASilentServer(t *testing.T) {
	for name, c := range map[string]struct {
		loginTime, silence, within time.Duration
		logins                     int
	}{
		"slow":   {loginTime: 50 * time.Second, within: 50 * time.Second, logins: 1},
		"silent": {silence: 8 * time.Second, within: 11 * time.Second, logins: 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			s := &slowServer{loginTime: c.loginTime, silentUntil: start.Add(c.silence)}
			client, err := api.NewClient(&api.Config{Address: "http://localhost", HttpClient: &http.Client{Transport: s}})
			if err != nil {
				t.Fatal(err)
			}
			method := &config.Method{
				Type: config.JWT, MountPath: "auth/ci", MinBackoff: time.Second, OutageBackoff: time.Second, MaxBackoff: time.Minute,
			}
			_, err = New(method, upstream.Through(client), hclog.NewNullLogger()).loginWithRetries(t.Context(), true)
			if took := time.Since(start); err != nil || s.logins != c.logins || took > c.within {
				t.Errorf("%s: got %v after %d logins and %v, want %d within %v", name, err, s.logins, took, c.logins, c.within)
			}
		})
	}
}

func TestOnlyAnAbsentServerIsAnOutage(t *testing.T) {
	for err, want := range map[error]bool{
		&url.Error{Err: io.EOF}:             true,
		context.DeadlineExceeded:            true,
		&api.ResponseError{StatusCode: 503}: true,
		&api.ResponseError{StatusCode: 500}: false,
		&api.ResponseError{StatusCode: 429}: false,
		&api.ResponseError{StatusCode: 400}: false,
		fs.ErrNotExist:                      false,
	} {
		if got := isOutage(err); got != want {
			t.Errorf("%#v: got %t, want %t", err, got, want)
		}
	}
}
