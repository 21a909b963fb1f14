//go:build cloud && linux

package keyservice

import (
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/cloudtest"
)

func writeFile(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func testAWSCredentials(t *testing.T, working map[string]string) {
	type values = map[string]string
	const role, roleUser, keyUser = cloudtest.AWSRole, cloudtest.AWSRoleUser, cloudtest.AWSKeyUser
	wrapped, token := wrap(t, open(t, "awskms", working)), writeFile(t, cloudtest.AWSWebIdentity)
	profiles := writeFile(t, "[seal]\naws_access_key_id = "+keyUser+"\naws_secret_access_key = s\n"+
		"[other]\naws_access_key_id = OTHER\naws_secret_access_key = s\n")
	for name, c := range map[string]struct {
		options, env values
		wantErr      string
	}{
		"role with keys in the block": {options: values{"role_arn": role, "access_key": roleUser, "secret_key": "s"}},
		"role with keys in the environment": {
			options: values{"role_arn": role}, env: values{"AWS_ACCESS_KEY_ID": roleUser},
		},
		"refused role does not fall back to its keys": {
			options: values{"role_arn": role, "access_key": keyUser, "secret_key": "s"}, wantErr: "AssumeRole",
		},
		"web identity in the block": {options: values{"role_arn": role, "web_identity_token_file": token}},
		"role with the web identity of the environment": {
			options: values{"role_arn": role}, env: values{"AWS_WEB_IDENTITY_TOKEN_FILE": token},
		},
		"web identity before keys in the environment": {
			env: values{"AWS_ROLE_ARN": role, "AWS_WEB_IDENTITY_TOKEN_FILE": token, "AWS_ACCESS_KEY_ID": "OTHER"},
		},
		"keys in the block before a web identity": {
			options: values{"access_key": keyUser, "secret_key": "s"},
			env:     values{"AWS_ROLE_ARN": "other", "AWS_WEB_IDENTITY_TOKEN_FILE": token},
		},
		"profile": {options: values{"shared_creds_filename": profiles, "shared_creds_profile": "seal"}},
		"keys in the environment before a profile": {
			options: values{"shared_creds_filename": profiles, "shared_creds_profile": "other"},
			env:     values{"AWS_ACCESS_KEY_ID": keyUser},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("AWS_SECRET_ACCESS_KEY", "s")
			for name, value := range c.env {
				t.Setenv(name, value)
			}
			options := values{"region": working["region"], "endpoint": working["endpoint"], "kms_key_id": "alias/grove"}
			maps.Copy(options, c.options)
			if s := open(t, "awskms", options); c.wantErr == "" {
				wantUnwrapped(t, s, wrapped)
			} else {
				wantRefused(t, s, wrapped, c.wantErr)
			}
		})
	}

	t.Setenv("AWS_ENDPOINT_URL", "http://127.0.0.1:1")
	if cfg, err := loadAWSConfig(t.Context(), working); err != nil || cfg.BaseEndpoint != nil {
		t.Errorf("got the endpoint %v and %v, want that the seal ignores the store of backups", cfg.BaseEndpoint, err)
	}
	_, err := New(Block{Type: "awskms", Options: values{"kms_key_id": "a", "access_key": "a"}}, noVariables)
	if want := "must be set together"; !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("a key without its secret: got %v, want an error with %q", err, want)
	}
}

// testStoredAWSKey opens a key that version 2.0.11 of the library's wrapper awskms has wrapped.
func testStoredAWSKey(t *testing.T, options map[string]string) {
	const (
		stored = "CjBvuqrvmRP9w7hWOKPKzDWs6BqQPzAIH8V7O66ngQ62dZKRkTim7A6Wqy1Qmr7kV8oS" +
			"DNwMfGmGI+4voihLByoLCAEaA2FybioCY3Q="
		dataKey = "Xtd/ooXlXG4eWErQjr3Xj4budJWZRjloxGDtmKL7kOo="
	)
	wrapped, err := base64.StdEncoding.DecodeString(stored)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"Plaintext": %q}`, dataKey)
	}))
	defer server.Close()
	options = maps.Clone(options)
	options["endpoint"] = server.URL
	s := open(t, "awskms", options)
	wantUnwrapped(t, s, wrapped)
	if _, err := s.Wrap(t.Context(), secret); err == nil {
		t.Error("got a wrapped key from an answer without a ciphertext, want an error")
	}
	server.Close()
	if got, want := Summarize(wantRefused(t, s, wrapped, "connection refused")), "is unreachable"; got != want {
		t.Errorf("got the summary %q, want %q", got, want)
	}
}
