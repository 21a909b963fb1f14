package bench

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"time"
)

// BaselineHandler serves the comparable workloads with fixed responses of realistic size. It does
// no other work, so its throughput is the upper bound for a server built on net/http and
// encoding/json.
func BaselineHandler() http.Handler {
	mux := http.NewServeMux()
	issued := envelope("auth", map[string]any{
		"client_token": baselineToken, "accessor": baselineAccessor, "policies": []string{"default"},
		"token_policies": []string{"default"},
		"metadata":       map[string]string{"svc": "bench"}, "lease_duration": 3600, "renewable": true, "entity_id": "",
		"token_type": "service", "orphan": false, "mfa_requirement": nil, "num_uses": 0,
	})
	found := envelope("data", map[string]any{
		"id": baselineToken, "accessor": baselineAccessor, "policies": []string{"default"},
		"meta":          map[string]string{"svc": "bench"},
		"creation_time": 1700000000, "creation_ttl": 3600, "ttl": 3599, "explicit_max_ttl": 0, "display_name": "token",
		"entity_id": "", "expire_time": "2030-01-01T01:00:00Z", "issue_time": "2030-01-01T00:00:00Z", "num_uses": 0,
		"orphan": false, "path": "auth/token/create", "renewable": true, "type": "service",
	})
	mux.HandleFunc("POST "+pathCreate, staticResponse(issued))
	mux.HandleFunc("POST "+pathRenewSelf, staticResponse(issued))
	mux.HandleFunc("GET "+pathLookupSelf, staticResponse(found))
	mux.HandleFunc("POST "+pathRevoke, staticResponse(nil))
	mux.HandleFunc("POST "+pathRevokeSelf, staticResponse(nil))
	version := map[string]any{
		"created_time": "2030-01-01T00:00:00Z", "custom_metadata": nil, "deletion_time": "",
		"destroyed": false, "version": 1,
	}
	value := map[string]any{"username": "service-001", "password": secretPassword}
	mux.HandleFunc("GET /v1/{mount}/data/{team}/{name}",
		staticResponse(envelope("data", map[string]any{"data": value, "metadata": version})))
	mux.HandleFunc("POST /v1/{mount}/data/{team}/{name}", staticResponse(envelope("data", version)))
	mux.HandleFunc(pathMounts+"{mount}", staticResponse(nil))
	return mux
}

const (
	baselineToken    = "hvs.AAAAAQAAAAEAAAABAAAAAQAAAAE"
	baselineAccessor = "AAAAAQAAAAEAAAABAAAAAQAA"
)

// envelope returns the token API's standard response. part is the key that holds content.
func envelope(part string, content any) map[string]any {
	e := map[string]any{
		"request_id": "00000000-0000-0000-0000-000000000000", "lease_id": "", "renewable": false, "lease_duration": 0,
		"wrap_info": nil, "warnings": nil, "auth": nil, "data": nil, "mount_type": "token",
	}
	e[part] = content
	return e
}

// staticResponse decodes the request and encodes content on every call, as a real server must. Nil
// content gives status 204.
func staticResponse(content any) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		body, err := io.ReadAll(http.MaxBytesReader(w, req.Body, maxResponseBytes))
		var in map[string]any
		if err != nil || len(body) > 0 && json.Unmarshal(body, &in) != nil {
			http.Error(w, `{"errors":["bad request"]}`, http.StatusBadRequest)
			return
		}
		if content == nil {
			w.WriteHeader(http.StatusNoContent)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(content) // fails only if the client has gone
	}
}

// ServeBaseline serves BaselineHandler on a TCP address until ctx is done, over TLS if t is not
// nil. It calls ready with the server's URL.
func ServeBaseline(ctx context.Context, address string, t *tls.Config, ready func(url string) error) error {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return fmt.Errorf("baseline server: %w", err)
	}
	url := "http://" + l.Addr().String()
	if t != nil {
		url = "https://" + l.Addr().String()
		l = tls.NewListener(l, t)
	}
	s := &http.Server{Handler: BaselineHandler(), ReadHeaderTimeout: 10 * time.Second}
	defer context.AfterFunc(ctx, func() { s.Close() })() // makes Serve return
	if err := ready(url); err != nil {
		return errors.Join(err, l.Close())
	}
	if err := s.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// BaselineProcess returns a Config.StartBaseline that runs a command, so that the baseline server
// has its own process like the server under test. The command's first output line must end with the
// server's URL.
func BaselineProcess(name string, args ...string) func(context.Context) (string, func() error, error) {
	return func(ctx context.Context) (string, func() error, error) {
		cmd := exec.CommandContext(ctx, name, args...)
		cmd.WaitDelay = 5 * time.Second
		out, err := cmd.StdoutPipe()
		if err != nil {
			return "", nil, fmt.Errorf("baseline server: %w", err)
		}
		if err := cmd.Start(); err != nil {
			return "", nil, fmt.Errorf("baseline server: %w", err)
		}
		stop := func() error {
			if err := cmd.Process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
				return fmt.Errorf("stopping the baseline server: %w", err)
			}
			var killed *exec.ExitError
			if err := cmd.Wait(); err != nil && !errors.As(err, &killed) {
				return fmt.Errorf("stopping the baseline server: %w", err)
			}
			return nil
		}
		line, err := bufio.NewReader(io.LimitReader(out, 1<<10)).ReadString('\n')
		words := strings.Fields(line)
		if err != nil || len(words) == 0 {
			return "", nil, errors.Join(fmt.Errorf("the baseline server did not start: %q", line), stop())
		}
		return words[len(words)-1], stop, nil
	}
}
