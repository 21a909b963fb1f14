package webhook

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/internal/pemfile"
)

const (
	configKey      = "config"
	retiredKey     = "former" // the most recently deleted configuration
	replacedPrefix = "former/"
	defaultTimeout = 10 * time.Second
	maxTimeout     = 20 * time.Second
	// minSecret is the minimum length of the signing secret in bytes.
	minSecret = 16
)

var configSchema = &engine.Schema{
	Noun:     "configuration",
	Help:     "The receivers that clients can register. Without any, all public https addresses are allowed.",
	Deletion: "Clients cannot register new leases. The receivers of existing leases are still called.",
	Groups: []engine.Group{{Title: "Receivers", Fields: []engine.Field{
		{Name: "allowed_urls", Kind: engine.Strings,
			Help: "Allowed prefixes of URLs."},
		{Name: "allowed_hosts", Kind: engine.Strings,
			Help: "Hosts that are allowed over https, with a port unless it is 443."},
		{Name: "secret", Kind: engine.Text, Secret: true,
			Help: "Signs each call; at least 16 bytes. By default Grove generates one and shows it once."},
		{Name: "timeout", Kind: engine.Seconds, Default: "10s",
			Help: "Time to wait for a receiver, at most 20s."},
		{Name: "ca_pem", Kind: engine.Text, Format: engine.Multiline,
			Help: "Authority of the receivers. Defaults to those of the system."},
	}}},
}

// config is the stored configuration of a mount.
type config struct {
	// AllowedURLs lists allowed URL prefixes. AllowedHosts lists hosts that are allowed over https,
	// with a port unless it is 443. If both are empty, any https URL with a public address is
	// allowed.
	AllowedURLs  []string      `json:"allowed_urls,omitempty"`
	AllowedHosts []string      `json:"allowed_hosts,omitempty"`
	CA           string        `json:"ca_pem,omitempty"` // "": the system's roots
	Timeout      time.Duration `json:"timeout,omitempty"`
	Secret       []byte        `json:"secret"` // encrypted
}

func configured(rq *engine.Request) bool {
	_, ok := rq.Storage.Find(configKey)
	return ok
}

// loadConfig returns the mount's configuration.
func loadConfig(rq *engine.Request) (*config, error) {
	c := &config{}
	ok, err := rq.Storage.Load(configKey, c)
	if err == nil && !ok {
		err = engine.Invalid("this mount is not configured: write %sconfig first", rq.Mount.Path)
	}
	return c, err
}

// replacedConfigs returns the configurations that restores have replaced while a lease existed. The restored one
// may lack its receiver or its secret.
func replacedConfigs(rq *engine.Request, l *engine.Lease) (found []*config) {
	for _, name := range rq.Storage.List(replacedPrefix) {
		var c struct {
			config
			Until token.Instant `json:"until"`
		}
		if ok, err := rq.Storage.Load(replacedPrefix+name, &c); ok && err == nil && l.Issued <= c.Until {
			found = append(found, &c.config)
		}
	}
	return found
}

// deliveryConfig returns the current configuration or, if there is none, the last deleted one.
func deliveryConfig(rq *engine.Request) (*config, error) {
	if !configured(rq) {
		if c, err := engine.LoadOrNil(rq.Storage, retiredKey, &config{}); c != nil || err != nil {
			return c, err
		}
	}
	return loadConfig(rq)
}

func readConfig(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	c, err := engine.LoadOrNil(rq.Storage, configKey, &config{})
	if c == nil {
		return nil, cmp.Or(err, engine.ErrNotFound)
	}
	return &engine.Response{Data: c.data()}, nil
}

// data returns the fields for a response, without the secret.
func (c *config) data() map[string]any {
	return map[string]any{
		"allowed_urls": engine.OrEmpty(c.AllowedURLs), "allowed_hosts": engine.OrEmpty(c.AllowedHosts), "ca_pem": c.CA,
		"timeout": int64(c.timeout() / time.Second),
	}
}

func (c *config) timeout() time.Duration {
	return cmp.Or(c.Timeout, defaultTimeout)
}

// writeConfig creates or updates the configuration. If the first write has no secret, it generates
// one and returns it this one time.
func writeConfig(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	c := &config{}
	if _, err := rq.Storage.Load(configKey, c); err != nil {
		return nil, err
	}
	if err := c.update(rq.Values); err != nil {
		return nil, err
	}
	generated, err := c.setSecret(rq)
	if err != nil {
		return nil, err
	}
	if err := rq.Storage.Save(configKey, c); err != nil {
		return nil, err
	}
	rq.Storage.Delete(retiredKey)
	for _, name := range rq.Storage.List(replacedPrefix) {
		rq.Storage.Delete(replacedPrefix + name)
	}
	if generated == "" {
		return nil, nil
	}
	return &engine.Response{Data: map[string]any{"secret": generated}}, nil
}

// update sets and validates the fields that v has, except the secret.
func (c *config) update(v engine.Values) error {
	engine.Set(v, "allowed_urls", &c.AllowedURLs)
	engine.Set(v, "allowed_hosts", &c.AllowedHosts)
	engine.Set(v, "ca_pem", &c.CA)
	engine.Set(v, "timeout", &c.Timeout)
	return c.check()
}

// check validates the configuration.
func (c *config) check() error {
	for _, u := range c.AllowedURLs {
		if _, err := parseURL(u); err != nil {
			return err
		}
	}
	for _, h := range c.AllowedHosts {
		if h == "" || strings.ContainsAny(h, "/@?#*") {
			return engine.Invalid("allowed_hosts: %q is not a host: want a name or IP address, "+
				"with a port unless it is 443", h)
		}
	}
	if c.CA != "" && !x509.NewCertPool().AppendCertsFromPEM(pemfile.Normalize(c.CA)) {
		return engine.Invalid("ca_pem has no certificate: want PEM format")
	}
	if c.Timeout > maxTimeout {
		return engine.Invalid("timeout %s is too long: at most %s are allowed", c.Timeout, maxTimeout)
	}
	return nil
}

// setSecret encrypts the secret from the request. If neither the request nor c has a secret, it
// generates one and returns it.
func (c *config) setSecret(rq *engine.Request) (generated string, err error) {
	secret, generated, err := c.nextSecret(rq.Values, rq.Rand)
	if secret != "" {
		c.Secret, err = rq.Seal(configKey, []byte(secret))
	}
	return generated, err
}

// nextSecret returns the secret from v or a generated one, or "" if that of c stays.
func (c *config) nextSecret(v engine.Values, rand io.Reader) (secret, generated string, err error) {
	switch {
	case v.Has("secret") && len(v.Text("secret")) < minSecret:
		return "", "", engine.Invalid("secret must have at least %d bytes", minSecret)
	case v.Has("secret") || c.Secret != nil:
		return v.Text("secret"), "", nil
	}
	var b [32]byte
	if _, err := io.ReadFull(rand, b[:]); err != nil {
		return "", "", fmt.Errorf("generating a secret: %w", err)
	}
	generated = base64.RawURLEncoding.EncodeToString(b[:])
	return generated, generated, nil
}

// deleteConfig deletes the configuration but keeps a copy. Existing leases use the copy until a new
// configuration is written. A repeated deletion has the same writes, because a restore to a moment
// may undo the first one.
func deleteConfig(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	c, ok := rq.Storage.Find(configKey)
	if !ok {
		c, ok = rq.Storage.Find(retiredKey)
	}
	if ok {
		rq.Storage.Put(retiredKey, c)
	}
	rq.Storage.Delete(configKey)
	return nil, nil
}
