package clusterapi_test

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/limit"
)

// newRootGenerationServer is a server that writes the key of a root generation into the returned
// file.
func newRootGenerationServer(t *testing.T) (*apitest.Server, string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "generate-root.key")
	s := apitest.NewServer(t, func(c *httpapi.Config) { c.RootKeyFile = file })
	s.RaiseClusterVersion()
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
func decoded(t *testing.T, a *apitest.Response, otp string) string {
	t.Helper()
	b, err := base64.RawStdEncoding.DecodeString(a.Text("encoded_token"))
	if err != nil || len(b) != len(otp) {
		t.Fatalf("%s: no encoded token: %v", a.Raw, err)
	}
	for i := range b {
		b[i] ^= otp[i]
	}
	return string(b)
}

// TestGenerateRoot: the key in the file makes one root token, which is short-lived and has no
// parent.
func TestGenerateRoot(t *testing.T) {
	t.Parallel()
	s, file := newRootGenerationServer(t)
	s.Get("", apitest.RootAttemptPath).Want(200).Is("started", false).Is("required", 1).Is("otp_length", token.IDLength).Is("nonce", "")
	for _, own := range []string{"", strings.Repeat("x", token.IDLength)} {
		started := s.Put("", apitest.RootAttemptPath, obj{"otp": own}).Want(200).Is("started", true).Is("progress", 0).Is("complete", false)
		otp := started.Text("otp")
		if own != "" {
			started.Is("otp", "")
			otp = own
		}
		if st, err := os.Stat(file); err != nil || st.Mode().Perm() != 0o600 {
			t.Fatalf("the file of the key: %v, %v", st, err)
		}
		key, nonce := rootKeyIn(t, file), started.Text("nonce")
		if status := s.Get("", apitest.RootAttemptPath).Want(200).Is("started", true).Is("nonce", nonce).Is("otp", ""); strings.Contains(status.Raw, strings.TrimSpace(key)) {
			t.Errorf("the status has the key: %s", status.Raw)
		}
		a := s.Put("", apitest.RootUpdatePath, obj{"nonce": nonce, "key": key}).Want(200).Is("complete", true).Is("progress", 1)
		id := decoded(t, a, otp)
		s.Get(id, "auth/token/lookup-self").Want(200).Is("data.ttl", 3600).Is("data.explicit_max_ttl", 3600).Is("data.renewable", false).Is("data.orphan", true).
			Is("data.display_name", "generate-root").Is("data.path", apitest.RootUpdatePath).Is("data.policies", arr{"root"})
		s.Get(id, "sys/audit").Want(200)
		s.Put("", apitest.RootUpdatePath, obj{"nonce": nonce, "key": key}).Refused(400, "no root generation in progress")
		if _, err := os.Stat(file); !os.IsNotExist(err) {
			t.Errorf("the key is still there: %v", err)
		}
		s.Clock = s.Clock.Add(time.Hour + time.Second)
		s.Get(id, "auth/token/lookup-self").Want(403)
	}
}

// TestGenerateRootRefusals: nothing but the key of the present attempt makes a token, and a wrong
// one does not end the attempt.
func TestGenerateRootRefusals(t *testing.T) {
	t.Parallel()
	s, file := newRootGenerationServer(t)
	s.Put("", apitest.RootUpdatePath, obj{"nonce": "", "key": ""}).Refused(400, "no root generation in progress")
	s.Put("", apitest.RootAttemptPath, obj{"otp": "short"}).Refused(400, "OTP string is wrong length")
	s.Put("", apitest.RootAttemptPath, obj{"pgp_key": "x"}).Refused(400, "not an OpenPGP public key")
	first := s.Put("", apitest.RootAttemptPath, nil).Want(200).Text("nonce")
	old := rootKeyIn(t, file)
	s.Put("", apitest.RootAttemptPath, nil).Refused(400, "already in progress")
	s.Delete("", apitest.RootAttemptPath).Want(204)
	s.Delete("", apitest.RootAttemptPath).Want(204)

	nonce := s.Put("", apitest.RootAttemptPath, nil).Want(200).Text("nonce")
	key := rootKeyIn(t, file)
	for text, body := range map[string]obj{
		"'key' must be specified":                 {"nonce": nonce},
		"incorrect nonce supplied":                {"nonce": first, "key": key},
		"the key is wrong: it is in the file gen": {"nonce": nonce, "key": old},
		"at most 24h":                             {"nonce": nonce, "key": key, "ttl": "25h"},
		"must be positive":                        {"nonce": nonce, "key": key, "ttl": 0},
	} {
		s.Put("", apitest.RootUpdatePath, body).Refused(400, text)
	}
	s.Store.BarrierError = func() error { return fsm.Errorf(fsm.Unavailable, "no quorum") }
	s.Put("", apitest.RootUpdatePath, obj{"nonce": nonce, "key": key}).Refused(503, "no quorum")
	s.Store.BarrierError = nil
	s.Clock = s.Clock.Add(10*time.Minute + time.Second)
	s.Put("", apitest.RootUpdatePath, obj{"nonce": nonce, "key": key}).Refused(400, "or has expired")
	s.Get("", apitest.RootAttemptPath).Want(200).Is("started", false)
	for _, c := range s.Store.Log {
		if _, ok := c.(*fsm.CreateToken); ok {
			t.Errorf("a token was created: %+v", c)
		}
	}
}

// TestGenerateRootUnavailable: a node says why it makes no root token.
func TestGenerateRootUnavailable(t *testing.T) {
	t.Parallel()
	apitest.NewServer(t).Put("", apitest.RootAttemptPath, nil).Refused(404, "unsupported path")
	with := func(c *httpapi.Config) { c.RootKeyFile = filepath.Join(t.TempDir(), "none", "key") }
	apitest.NewBareServer(t, with).Put("", apitest.RootAttemptPath, nil).Refused(400, "not yet initialized")
	s := apitest.NewServer(t, with)
	s.Put("", apitest.RootAttemptPath, nil).Refused(400, "once all servers run this release")
	s.RaiseClusterVersion()
	s.Put("", apitest.RootAttemptPath, nil).Refused(500, "internal error") // the disk cannot be written
	s.Get("", apitest.RootAttemptPath).Want(200).Is("started", false)
	last := s.Get("", apitest.RootAttemptPath)
	for i := 0; i < 100*limit.BurstSeconds && last.Status == 200; i++ {
		last = s.Get("", apitest.RootAttemptPath)
	}
	last.Refused(429, "too many requests")
}

// TestGenerateRootIsAudited: the trail shows the token and its policy, and neither the key nor the
// token in clear.
func TestGenerateRootIsAudited(t *testing.T) {
	t.Parallel()
	r := apitest.NewAuditedServer(t)
	file := filepath.Join(t.TempDir(), "key")
	r.Configure(func(c *httpapi.Config) { c.Audit, c.RootKeyFile = r.Trail, file })
	r.RaiseClusterVersion()
	r.Enable("f", r.File)
	started := r.Put("", apitest.RootAttemptPath, nil).Want(200)
	key := strings.TrimSpace(rootKeyIn(t, file))
	id := decoded(t, r.Put("", apitest.RootUpdatePath, obj{"nonce": started.Text("nonce"), "key": key}).Want(200), started.Text("otp"))
	_, response := r.Last()
	for name, want := range map[string]any{"request.path": apitest.RootUpdatePath, "response.auth.display_name": "generate-root", "auth.display_name": "generate-root"} {
		if response[name] != want {
			t.Errorf("%s is %v, want %v", name, response[name], want)
		}
	}
	b, err := os.ReadFile(r.File)
	if err != nil || strings.Contains(string(b), key) || strings.Contains(string(b), id) {
		t.Errorf("the audit trail has a secret in clear, or cannot be read: %v", err)
	}
}
