package keyservice

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/test/transittest"
)

var secret = []byte("thirty-two bytes of envelope key")

func noVariables(string) string { return "" }

func open(t *testing.T, sealType string, options map[string]string) *Service {
	t.Helper()
	s, err := New(Block{Type: sealType, Options: options}, noVariables)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func wrap(t *testing.T, s *Service) []byte {
	t.Helper()
	wrapped, err := s.Wrap(t.Context(), secret)
	if err != nil || bytes.Contains(wrapped, secret) {
		t.Fatalf("wrapping: got %q, %v, want an encrypted key", wrapped, err)
	}
	return wrapped
}

func wantUnwrapped(t *testing.T, s *Service, wrapped []byte) {
	t.Helper()
	if got, err := s.Unwrap(t.Context(), wrapped); err != nil || !bytes.Equal(got, secret) {
		t.Errorf("unwrapping: got %q, %v, want %q", got, err, secret)
	}
}

func wantRefused(t *testing.T, s *Service, wrapped []byte, want string) error {
	t.Helper()
	_, err := s.Unwrap(t.Context(), wrapped)
	if !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("unwrapping: got %v, want an error with %q", err, want)
	}
	return err
}

func TestTransit(t *testing.T) {
	t.Parallel()
	server := transittest.Start(t)
	first := wrap(t, open(t, "transit", server.Options()))
	server.RotateKey(1)
	s := open(t, "transit", server.Options())
	wantUnwrapped(t, s, first)
	second := wrap(t, s)
	server.RotateKey(2)
	wantRefused(t, s, first, "too old")
	wantUnwrapped(t, s, second)

	options := server.Options()
	options["token"] = "another"
	err := wantRefused(t, open(t, "transit", options), second, "permission denied")
	if got, want := Summarize(err), "answers with the status 403"; got != want {
		t.Errorf("got the summary %q, want %q", got, want)
	}
}

func TestCallEndsWithItsContext(t *testing.T) {
	t.Parallel()
	server := transittest.Start(t)
	ctx, cancel := context.WithCancel(t.Context())
	returned := make(chan struct{})
	defer close(returned)
	server.Observe(func(*http.Request) { cancel(); <-returned })
	if _, err := open(t, "transit", server.Options()).Wrap(ctx, secret); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want %v", err, context.Canceled)
	}
}

func TestStaticKeyForms(t *testing.T) {
	t.Parallel()
	key := []byte("\n\xff raw bytes between line ends\x00\n")
	wrapped := wrap(t, open(t, "static", map[string]string{"current_key_id": "a", "current_key": hex.EncodeToString(key) + "\n"}))
	for name, content := range map[string]string{
		"raw":                     string(key),
		"raw with a line end":     string(key) + "\n",
		"hex with a line end":     hex.EncodeToString(key) + "\n",
		"base64 saved on Windows": "\ufeff" + base64.StdEncoding.EncodeToString(key) + "\r\n",
		"base64 for URLs":         base64.RawURLEncoding.EncodeToString(key),
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "key")
			if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
			wantUnwrapped(t, open(t, "static", map[string]string{"current_key_id": "a", "current_key": "file://" + file}), wrapped)
		})
	}
}

func TestStaticKeyRotation(t *testing.T) {
	t.Parallel()
	a, b := strings.Repeat("a", 64), strings.Repeat("b", 64)
	old := wrap(t, open(t, "static", map[string]string{"current_key_id": "a", "current_key": a}))
	both := open(t, "static", map[string]string{"current_key_id": "b", "current_key": b, "previous_key_id": "a", "previous_key": a})
	wantUnwrapped(t, both, old)
	onlyNew := open(t, "static", map[string]string{"current_key_id": "b", "current_key": b})
	wantUnwrapped(t, onlyNew, wrap(t, both))
	wantRefused(t, onlyNew, old, `the key "a" is needed`)
	wantRefused(t, open(t, "static", map[string]string{"current_key_id": "a", "current_key": b}), old, "had this ID before")
	wantRefused(t, onlyNew, []byte("garbage"), "malformed")
}

func TestBadBlocks(t *testing.T) {
	t.Parallel()
	key := strings.Repeat("7", 64)
	for want, b := range map[string]Block{
		"want one of awskms":          {Type: "pkcs11"},
		"address is required":         {Type: "transit", Options: map[string]string{"key_name": "k", "mount_path": "m"}},
		"address: want https":         {Type: "transit", Options: map[string]string{"address": "localhost:1", "key_name": "k", "mount_path": "m"}},
		"want true or false":          {Type: "transit", Options: map[string]string{"address": "http://localhost:1", "key_name": "k", "mount_path": "m", "disable_renewal": "maybe"}},
		"current_key: want 32 bytes":  {Type: "static", Options: map[string]string{"current_key_id": "a", "current_key": key[:63] + "z"}},
		"the variable KEY is not set": {Type: "static", Options: map[string]string{"current_key_id": "a", "current_key": "env://KEY"}},
		"must be set together":        {Type: "static", Options: map[string]string{"current_key_id": "a", "current_key": key, "previous_key": key}},
		"must differ":                 {Type: "static", Options: map[string]string{"current_key_id": "a", "current_key": key, "previous_key_id": "a", "previous_key": key[:32]}},
	} {
		if _, err := New(b, noVariables); !strings.Contains(fmt.Sprint(err), want) || strings.Contains(fmt.Sprint(err), key[:8]) {
			t.Errorf("%v: got %v, want an error with %q and without the key", b, err, want)
		}
	}
}

func TestVariables(t *testing.T) {
	t.Parallel()
	variables := map[string]string{"VAULT_ADDR": "variable", "VAULT_TOKEN": "variable", "VAULT_TRANSIT_SEAL_KEY_NAME": "variable", "M": "reference"}
	options := map[string]string{"address": "block", "key_name": "block", "mount_path": "env://M"}
	for disabled, keyName := range map[bool]string{false: "variable", true: "block"} {
		got, err := Block{Options: options, Disabled: disabled}.resolve(providers["transit"].options, func(name string) string { return variables[name] })
		want := map[string]string{"address": "block", "token": "variable", "key_name": keyName, "mount_path": "reference"}
		if err != nil || !maps.Equal(got, want) {
			t.Errorf("disabled = %t: got %v, %v, want %v", disabled, got, err, want)
		}
	}
}

func TestMaintainGivesUpAValueThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Service{
			block: Block{Type: "transit", Options: map[string]string{"token": "env://TOKEN"}},
			calls: make(chan struct{}, maxCalls), getenv: func(string) string { <-t.Context().Done(); return "" },
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := s.Maintain(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want a time-out", err)
		}
	})
}
