package keepalive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/vault/api"
)

// tokenServer renews a token with a TTL of a minute. From the 10th second, it fails for a while.
type tokenServer struct {
	maxTTL, failsUntil int // seconds
	status             int // 0: no answer for a minute
	message            string
	start              time.Time
}

func (s tokenServer) RoundTrip(r *http.Request) (*http.Response, error) {
	age := int(time.Since(s.start).Seconds())
	status, body := 200, fmt.Sprintf(`{"auth":{"renewable":true,"lease_duration":%d}}`, min(60, s.maxTTL-age))
	if age >= 10 && age < s.failsUntil {
		if s.status == 0 {
			Pause(r.Context(), time.Minute)
			return nil, io.EOF
		}
		status, body = s.status, fmt.Sprintf(`{"errors":[%q]}`, s.message)
		if s.message == "" {
			body = "<html>"
		}
	}
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body)), Request: r}, nil
}

func TestKeep(t *testing.T) {
	const never = 9999
	for name, c := range map[string]struct {
		maxTTL, failsUntil, status int
		message                    string
		want                       error
		from, to                   float64 // seconds
	}{
		"no maximum":              {never, 0, 0, "", context.DeadlineExceeded, 600, 600},
		"maximum":                 {200, 0, 0, "", ErrExpiring, 179, 181},
		"maximum of a TTL":        {60, 0, 0, "", ErrExpiring, 39, 41},
		"short outage":            {never, 56, 503, "no leader", context.DeadlineExceeded, 600, 600},
		"silent connection":       {never, 46, 0, "", context.DeadlineExceeded, 600, 600},
		"long outage":             {never, never, 503, "no leader", ErrEnded, 60, 62},
		"revocation":              {never, never, 403, "permission denied: invalid token", ErrEnded, 27, 30},
		"no right to renew":       {never, never, 403, "permission denied", ErrEnded, 60, 65},
		"passing refusal":         {never, 50, 403, "permission denied", context.DeadlineExceeded, 600, 600},
		"gateway without a route": {never, 56, 404, "", context.DeadlineExceeded, 600, 600},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := tokenServer{c.maxTTL, c.failsUntil, c.status, c.message, time.Now()}
				client, err := api.NewClient(&api.Config{Address: "http://localhost", HttpClient: &http.Client{Transport: server}})
				if err != nil {
					t.Fatal(err)
				}
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
				defer cancel()
				token := &api.Secret{Auth: &api.SecretAuth{ClientToken: "t", Renewable: true, LeaseDuration: 60}}
				err = Keep(ctx, client, token, func(error) {})
				if age := time.Since(server.start).Seconds(); !errors.Is(err, c.want) || age < c.from || age > c.to {
					t.Errorf("got %v after %v s, want %v after %v to %v s", err, age, c.want, c.from, c.to)
				}
			})
		})
	}
}

// slowServer answers each renewal after 20 seconds, as if it waited for a database.
type slowServer struct{}

func (slowServer) RoundTrip(r *http.Request) (*http.Response, error) {
	if !Pause(r.Context(), 20*time.Second) {
		return nil, r.Context().Err()
	}
	body := `{"lease_id":"l","renewable":true,"lease_duration":60}`
	return &http.Response{StatusCode: 200, Body: io.NopCloser(strings.NewReader(body)), Request: r}, nil
}

func TestSlowAnswerRenews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, err := api.NewClient(&api.Config{Address: "http://localhost", HttpClient: &http.Client{Transport: slowServer{}}})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		lease := &api.Secret{LeaseID: "l", Renewable: true, LeaseDuration: 60}
		if err := Keep(ctx, client, lease, func(err error) { t.Error(err) }); err != context.DeadlineExceeded {
			t.Errorf("got %v, want no end", err)
		}
	})
}

// roleServer renews a token by the TTL that its role has at the time.
type roleServer struct {
	ttl      time.Duration
	end      time.Time
	refuses  bool
	requests int
}

func (s *roleServer) RoundTrip(r *http.Request) (*http.Response, error) {
	s.requests++
	status, body := 200, fmt.Sprintf(`{"auth":{"renewable":true,"lease_duration":%d}}`, s.ttl/time.Second)
	switch {
	case time.Now().After(s.end):
		status, body = 403, `{"errors":["invalid token"]}`
	case s.refuses:
		status, body = 403, `{"errors":["permission denied"]}`
	default:
		s.end = time.Now().Add(s.ttl)
	}
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body)), Request: r}, nil
}

// keep keeps a token for five minutes. Its first TTL is a minute.
func (s *roleServer) keep(t *testing.T) error {
	client, err := api.NewClient(&api.Config{Address: "http://localhost", HttpClient: &http.Client{Transport: s}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	s.end = time.Now().Add(time.Minute)
	token := &api.Secret{Auth: &api.SecretAuth{ClientToken: "t", Renewable: true, LeaseDuration: 60}}
	return Keep(ctx, client, token, func(error) {})
}

func TestShorterAnswerIsNoMaximum(t *testing.T) {
	for ttl := time.Second; ttl <= 70*time.Second; ttl += time.Second {
		synctest.Test(t, func(t *testing.T) {
			server := &roleServer{ttl: ttl}
			err := server.keep(t)
			if most := int(10*time.Minute/ttl) + 3; !errors.Is(err, context.DeadlineExceeded) || server.requests > most {
				t.Errorf("TTL %s: got %v after %d renewals, want no end and at most %d", ttl, err, server.requests, most)
			}
		})
	}
}

func TestRefusedRenewalIsRarelyRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &roleServer{refuses: true}
		if err := server.keep(t); !errors.Is(err, ErrEnded) || server.requests > 6 {
			t.Errorf("got %v after %d requests, want %v after at most 6", err, server.requests, ErrEnded)
		}
	})
}
