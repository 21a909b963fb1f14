package httpapi

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/limit"
)

// newRootGenerationServer is a server that writes the key of a root generation into the returned
// file.
func newRootGenerationServer(t *testing.T) (*server, string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "generate-root.key")
	s := newServer(t, func(c *Config) { c.RootKeyFile = file })
	s.raiseClusterVersion()
	return s, file
}

func rootKeyIn(t *testing.T, file string) string {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// decoded returns the root token that a response encodes.
func decoded(t *testing.T, a *answer, otp string) string {
	t.Helper()
	b, err := base64.RawStdEncoding.DecodeString(a.text("encoded_token"))
	if err != nil || len(b) != len(otp) {
		t.Fatalf("%s: no encoded token: %v", a.raw, err)
	}
	for i := range b {
		b[i] ^= otp[i]
	}
	return string(b)
}

const (
	rootAttemptPath = "sys/generate-root/attempt"
	rootUpdatePath  = "sys/generate-root/update"
)

// TestGenerateRoot: the key in the file makes one root token, which is short-lived and has no
// parent.
func TestGenerateRoot(t *testing.T) {
	t.Parallel()
	s, file := newRootGenerationServer(t)
	s.get("", rootAttemptPath).want(200).is("started", false).is("required", 1).is("otp_length", token.IDLength).is("nonce", "")
	for _, own := range []string{"", strings.Repeat("x", token.IDLength)} {
		started := s.put("", rootAttemptPath, obj{"otp": own}).want(200).is("started", true).is("progress", 0).is("complete", false)
		otp := started.text("otp")
		if own != "" {
			started.is("otp", "")
			otp = own
		}
		if st, err := os.Stat(file); err != nil || st.Mode().Perm() != 0o600 {
			t.Fatalf("the file of the key: %v, %v", st, err)
		}
		key, nonce := rootKeyIn(t, file), started.text("nonce")
		if status := s.get("", rootAttemptPath).want(200).is("started", true).is("nonce", nonce).is("otp", ""); strings.Contains(status.raw, strings.TrimSpace(key)) {
			t.Errorf("the status has the key: %s", status.raw)
		}
		a := s.put("", rootUpdatePath, obj{"nonce": nonce, "key": key}).want(200).is("complete", true).is("progress", 1)
		id := decoded(t, a, otp)
		s.get(id, "auth/token/lookup-self").want(200).is("data.ttl", 3600).is("data.explicit_max_ttl", 3600).is("data.renewable", false).is("data.orphan", true).
			is("data.display_name", "generate-root").is("data.path", rootUpdatePath).is("data.policies", arr{"root"})
		s.get(id, "sys/audit").want(200)
		s.put("", rootUpdatePath, obj{"nonce": nonce, "key": key}).refused(400, "no root generation in progress")
		if _, err := os.Stat(file); !os.IsNotExist(err) {
			t.Errorf("the key is still there: %v", err)
		}
		s.clock = s.clock.Add(time.Hour + time.Second)
		s.get(id, "auth/token/lookup-self").want(403)
	}
}

// TestGenerateRootRefusals: nothing but the key of the present attempt makes a token, and a wrong
// one does not end the attempt.
func TestGenerateRootRefusals(t *testing.T) {
	t.Parallel()
	s, file := newRootGenerationServer(t)
	s.put("", rootUpdatePath, obj{"nonce": "", "key": ""}).refused(400, "no root generation in progress")
	s.put("", rootAttemptPath, obj{"otp": "short"}).refused(400, "OTP string is wrong length")
	s.put("", rootAttemptPath, obj{"pgp_key": "x"}).refused(400, "PGP keys are not supported")
	first := s.put("", rootAttemptPath, nil).want(200).text("nonce")
	old := rootKeyIn(t, file)
	s.put("", rootAttemptPath, nil).refused(400, "already in progress")
	s.delete("", rootAttemptPath).want(204)
	s.delete("", rootAttemptPath).want(204)

	nonce := s.put("", rootAttemptPath, nil).want(200).text("nonce")
	key := rootKeyIn(t, file)
	for text, body := range map[string]obj{
		"'key' must be specified":                 {"nonce": nonce},
		"incorrect nonce supplied":                {"nonce": first, "key": key},
		"the key is wrong: it is in the file gen": {"nonce": nonce, "key": old},
		"at most 24h":                             {"nonce": nonce, "key": key, "ttl": "25h"},
		"must be positive":                        {"nonce": nonce, "key": key, "ttl": 0},
	} {
		s.put("", rootUpdatePath, body).refused(400, text)
	}
	s.store.barrier = func() error { return fsm.Errorf(fsm.Unavailable, "no quorum") }
	s.put("", rootUpdatePath, obj{"nonce": nonce, "key": key}).refused(503, "no quorum")
	s.store.barrier = nil
	s.clock = s.clock.Add(10*time.Minute + time.Second)
	s.put("", rootUpdatePath, obj{"nonce": nonce, "key": key}).refused(400, "more than 10m ago")
	s.get("", rootAttemptPath).want(200).is("started", false)
	for _, c := range s.store.log {
		if _, ok := c.(*fsm.CreateToken); ok {
			t.Errorf("a token was created: %+v", c)
		}
	}
}

// TestGenerateRootUnavailable: a node says why it makes no root token.
func TestGenerateRootUnavailable(t *testing.T) {
	t.Parallel()
	newServer(t).put("", rootAttemptPath, nil).refused(404, "unsupported path")
	with := func(c *Config) { c.RootKeyFile = filepath.Join(t.TempDir(), "none", "key") }
	newBareServer(t, with).put("", rootAttemptPath, nil).refused(400, "not yet initialized")
	s := newServer(t, with)
	s.put("", rootAttemptPath, nil).refused(400, "once all servers run this release")
	s.raiseClusterVersion()
	s.put("", rootAttemptPath, nil).refused(500, "internal error") // the disk cannot be written
	s.get("", rootAttemptPath).want(200).is("started", false)
	last := s.get("", rootAttemptPath)
	for i := 0; i < defaultLoginRate*limit.BurstSeconds && last.status == 200; i++ {
		last = s.get("", rootAttemptPath)
	}
	last.refused(429, "too many requests")
}

// TestGenerateRootIsAudited: the trail shows the token and its policy, and neither the key nor the
// token in clear.
func TestGenerateRootIsAudited(t *testing.T) {
	t.Parallel()
	r := newAuditedServer(t)
	file := filepath.Join(t.TempDir(), "key")
	r.configure(func(c *Config) { c.Audit, c.RootKeyFile = r.trail, file })
	r.raiseClusterVersion()
	r.enable("f", r.file)
	started := r.put("", rootAttemptPath, nil).want(200)
	key := strings.TrimSpace(rootKeyIn(t, file))
	id := decoded(t, r.put("", rootUpdatePath, obj{"nonce": started.text("nonce"), "key": key}).want(200), started.text("otp"))
	_, response := r.last()
	for name, want := range map[string]any{"request.path": rootUpdatePath, "response.auth.display_name": "generate-root", "auth.display_name": "generate-root"} {
		if response[name] != want {
			t.Errorf("%s is %v, want %v", name, response[name], want)
		}
	}
	b, err := os.ReadFile(r.file)
	if err != nil || strings.Contains(string(b), key) || strings.Contains(string(b), id) {
		t.Errorf("the audit trail has a secret in clear, or cannot be read: %v", err)
	}
}
