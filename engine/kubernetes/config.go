package kubernetes

import (
	"cmp"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/internal/certparse"
	"github.com/tokengrove/grove/internal/detach"
	"github.com/tokengrove/grove/internal/pemfile"
)

// config is the stored configuration of a mount.
type config struct {
	Host         string   `json:"kubernetes_host"` // as it was written
	CA           string   `json:"kubernetes_ca_cert,omitempty"`
	Reviewer     []byte   `json:"token_reviewer_jwt,omitempty"` // sealed
	Keys         []string `json:"pem_keys,omitempty"`
	Issuer       string   `json:"issuer,omitempty"`
	CheckIssuer  bool     `json:"check_issuer,omitempty"`
	DisableLocal bool     `json:"disable_local_ca_jwt,omitempty"`
}

const (
	configKey     = "config"
	reviewerLabel = "config/token_reviewer_jwt"
	defaultIssuer = "kubernetes/serviceaccount"
	maxToken      = 16 << 10 // bytes of a service account's token
)

// loadConfig returns the configuration, or nil if it has not been written.
func loadConfig(rq *engine.Request) (*config, error) {
	return engine.LoadOrNil(rq.Storage, configKey, new(config))
}

func readConfig(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	c, err := loadConfig(rq)
	if c == nil {
		return nil, cmp.Or(err, engine.ErrNotFound)
	}
	return &engine.Response{Data: map[string]any{
		"kubernetes_host": c.Host, "kubernetes_ca_cert": c.CA, "token_reviewer_jwt_set": len(c.Reviewer) > 0,
		"pem_keys": engine.OrEmpty(c.Keys), "issuer": c.Issuer,
		"disable_iss_validation": !c.CheckIssuer, "disable_local_ca_jwt": c.DisableLocal,
		"use_annotations_as_alias_metadata": false,
	}}, nil
}

// writeConfig replaces the configuration. As in Vault, omitted fields revert to their defaults.
func (m *method) writeConfig(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	c := &config{
		Host: rq.Text("kubernetes_host"), CA: rq.Text("kubernetes_ca_cert"), Keys: rq.Strings("pem_keys"),
		Issuer:       rq.Text("issuer"),
		CheckIssuer:  rq.Has("disable_iss_validation") && !rq.Boolean("disable_iss_validation"),
		DisableLocal: rq.Boolean("disable_local_ca_jwt"),
	}
	if err := c.validate(); err != nil {
		return nil, err
	}
	if reviewer := strings.TrimSpace(rq.Text("token_reviewer_jwt")); reviewer != "" {
		if len(reviewer) > maxToken || !isHeaderSafe(reviewer) {
			return nil, engine.Invalid("token_reviewer_jwt is not a bearer token: "+
				"at most %d visible ASCII characters are allowed", maxToken)
		}
		var err error
		if c.Reviewer, err = rq.Seal(reviewerLabel, []byte(reviewer)); err != nil {
			return nil, err
		}
	}
	if err := c.confine(rq); err != nil {
		return nil, err
	}
	rs, err := checkCA(rq, c)
	if err != nil {
		return nil, err
	}
	if rq.Boolean("use_annotations_as_alias_metadata") {
		rs = cmp.Or(rs, &engine.Response{})
		rs.Advice = []string{"use_annotations_as_alias_metadata has no effect, so policy templates " +
			"that name an annotation grant nothing"}
	}
	return rs, rq.Storage.Save(configKey, c)
}

// confine makes disable_local_ca_jwt the default of a mount without the node's files, and refuses a configuration
// that asks for them.
func (c *config) confine(rq *engine.Request) error {
	switch {
	case rq.Outside.AllowsFiles():
	case !rq.Has("disable_local_ca_jwt"):
		c.DisableLocal = true
	case !c.DisableLocal && (c.CA == "" || len(c.Reviewer) == 0):
		return engine.Invalid("a namespace may not use the service account of the node's pod: " +
			"set disable_local_ca_jwt=true, or both kubernetes_ca_cert and token_reviewer_jwt")
	}
	return nil
}

// checkCA warns of a CA that does not parse. Set-up scripts write a placeholder before the cluster
// exists, and Vault accepts it. It is refused only if it would replace a valid certificate.
func checkCA(rq *engine.Request, c *config) (*engine.Response, error) {
	parses := func(c *config) bool { return x509.NewCertPool().AppendCertsFromPEM(pemfile.Normalize(c.CA)) }
	if c.CA == "" || parses(c) {
		return nil, nil
	}
	const problem = "kubernetes_ca_cert: no certificate in PEM format was found"
	present, err := loadConfig(rq)
	if err == nil && present != nil && parses(present) {
		err = engine.Invalid("%s, so the present one was kept", problem)
	}
	return &engine.Response{Warnings: []string{problem + ": all logins fail until one is written"}}, err
}

// validate checks the host and the public keys.
func (c *config) validate() error {
	if c.Host == "" {
		return engine.Invalid("no host provided")
	}
	if _, err := remote.ParseBase(c.Host); err != nil {
		return engine.Invalid("kubernetes_host: %v", err)
	}
	_, err := c.publicKeys()
	return err
}

// isHeaderSafe reports whether s contains only visible ASCII characters.
func isHeaderSafe(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' })
}

// publicKeys parses pem_keys. Without keys, only the TokenReview verifies a token's signature.
func (c *config) publicKeys() ([]crypto.PublicKey, error) {
	var keys []crypto.PublicKey
	for i, text := range c.Keys {
		k, err := parseKey(text)
		if err != nil {
			return nil, engine.Invalid("pem_keys: key %d: %v", i+1, err)
		}
		keys = append(keys, k)
	}
	return keys, nil
}

// parseKey returns the key of a PEM public key or certificate.
func parseKey(text string) (crypto.PublicKey, error) {
	errNoKey := errors.New("data does not contain any valid RSA or ECDSA public keys")
	block, _ := pem.Decode(pemfile.Normalize(text))
	if block == nil {
		return nil, errNoKey
	}
	key, err := x509.ParsePKIXPublicKey(block.Bytes)
	if err != nil {
		cert, e := certparse.Certificate(block.Bytes)
		if e != nil {
			return nil, errNoKey
		}
		key = cert.PublicKey
	}
	switch key.(type) {
	case *rsa.PublicKey, *ecdsa.PublicKey:
		return key, nil
	}
	return nil, errNoKey
}

// apiServer returns the Kubernetes API server and the reviewer's bearer token. If the bearer token
// is empty, the client's token must authorize its own review.
func (m *method) apiServer(ctx context.Context, rq *engine.Request, c *config) (*remote.Server, string, error) {
	ca, reviewer := c.CA, ""
	if len(c.Reviewer) > 0 {
		plain, err := rq.Open(reviewerLabel, c.Reviewer)
		if err != nil {
			return nil, "", err
		}
		reviewer = string(plain)
	}
	if !c.DisableLocal {
		var err error
		if ca, err = m.orPodFile(ctx, rq.Outside, ca, "ca.crt"); err != nil {
			return nil, "", err
		}
		if reviewer, err = m.orPodFile(ctx, rq.Outside, reviewer, "token"); err != nil {
			return nil, "", err
		}
	}
	base, err := remote.ParseBase(c.Host)
	if err != nil {
		return nil, "", fmt.Errorf("parsing the stored kubernetes_host: %w", err)
	}
	s, err := m.servers.Get(rq.Outside, base, ca)
	if err != nil {
		return nil, "", engine.Unreachable("invalid CA certificate for the Kubernetes API: %v", err)
	}
	return s, reviewer, nil
}

// orPodFile returns text if it is set, and otherwise the named file of the pod's service account,
// or "" outside a pod. The file is read on every call, because Kubernetes rotates it.
func (m *method) orPodFile(ctx context.Context, outside *remote.Outside, text, name string) (string, error) {
	if text != "" {
		return text, nil
	}
	file := filepath.Join(m.accountDir, name)
	b, err := detach.Call(ctx, m.files.At(file), remote.PodFile.Duration(), func(context.Context) ([]byte, error) {
		return outside.ReadFile(file)
	})
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("reading the service account of this pod: %w", err)
	}
	return strings.TrimSpace(string(b)), nil
}
