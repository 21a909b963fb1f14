package idtoken

import (
	"crypto/sha256"
	"crypto/subtle"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/setting"
)

// ClientType tells whether a client can keep a secret (RFC 6749, 2.1).
type ClientType string

// The types of clients.
const (
	Confidential ClientType = "confidential"
	Public       ClientType = "public"
)

// maxClientID bounds an ID that an administrator chooses, which each access token has as its audience.
const maxClientID = 256

// minSecret is the least length of a secret that an administrator chooses. Failed attempts lock no
// client, so a secret must be too long to guess.
const minSecret = 32

// Client is an application at which people sign in through a Provider.
type Client struct {
	Name string `json:"-"` // the end of the setting's key

	// Instance is random. It tells the client from a deleted one with the same name and ID.
	Instance string `json:"instance"`

	ID             string        `json:"client_id"`
	Type           ClientType    `json:"client_type"`
	SealedSecret   []byte        `json:"client_secret,omitempty"`
	Key            string        `json:"key"`
	RedirectURIs   []string      `json:"redirect_uris"`
	Assignments    []string      `json:"assignments"`
	IDTokenTTL     time.Duration `json:"id_token_ttl"`
	AccessTokenTTL time.Duration `json:"access_token_ttl"`
}

// LoadClient returns a client, or nil.
func LoadClient(settings setting.Table, name string) (*Client, error) {
	c, err := Load[Client](settings, ClientPrefix+name)
	if c != nil {
		c.Name = name
	}
	return c, err
}

// IsPublic reports whether the client has no secret.
func (c *Client) IsPublic() bool { return c.Type == Public }

// Validate checks the client against its key.
func (c *Client) Validate(k *Key) error {
	switch {
	case c.Type != Confidential && c.Type != Public:
		return engine.Invalid("invalid client_type %.64q: use %s or %s", c.Type, Confidential, Public)
	case invalidClientID(c.ID) || strings.ContainsAny(c.ID, " ,*") || len(c.ID) > maxClientID:
		return engine.Invalid("client_id needs at most %d printable ASCII characters, "+
			"without spaces, commas and asterisks", maxClientID)
	case c.IDTokenTTL < time.Second:
		return engine.Invalid("id_token_ttl must be at least one second")
	case c.IDTokenTTL > k.VerificationTTL:
		return engine.Invalid("a client's id_token_ttl cannot be greater than the verification_ttl " +
			"of the key it references")
	case c.AccessTokenTTL < time.Second || c.AccessTokenTTL > fsm.MaxLife:
		return engine.Invalid("access_token_ttl must be at least one second and at most 100 years")
	}
	for _, uri := range c.RedirectURIs {
		if err := checkRedirectURI(uri); err != nil {
			return err
		}
	}
	return nil
}

func (c *Client) sealContext() []byte { return []byte("oidc client secret " + c.ID) }

// SetSecret encrypts the secret for the client's ID.
func (c *Client) SetSecret(sealer engine.Sealer, secret string) (err error) {
	if len(secret) < minSecret || invalidClientID(secret) {
		return engine.Invalid("client_secret needs at least %d printable ASCII characters: "+
			"omit it to get a random one", minSecret)
	}
	c.SealedSecret, err = sealer.Seal([]byte(secret), c.sealContext())
	return err
}

// Secret returns the secret of a confidential client.
func (c *Client) Secret(sealer engine.Sealer) (string, error) {
	secret, err := sealer.Open(c.SealedSecret, c.sealContext())
	return string(secret), err
}

// HasSecret compares the secret of a confidential client in constant time.
func (c *Client) HasSecret(sealer engine.Sealer, presented string) (bool, error) {
	secret, err := c.Secret(sealer)
	if err != nil {
		return false, err
	}
	want, got := sha256.Sum256([]byte(secret)), sha256.Sum256([]byte(presented))
	return subtle.ConstantTimeCompare(want[:], got[:]) == 1, nil
}

// ClientSet holds all clients. Its users share it, and must not modify it.
type ClientSet struct {
	All  []*Client // sorted by name
	ByID map[string]*Client
}

// ClientCache decodes the clients once after a change, so that a stranger's request for a client ID
// costs one look-up. It is safe for concurrent use.
type ClientCache struct {
	mu       sync.Mutex
	settings setting.Table
	version  setting.Version // of all clients
	clients  ClientSet
}

// Clients returns the clients in settings.
func (cache *ClientCache) Clients(settings setting.Table) (ClientSet, error) {
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if cache.settings == settings {
		return cache.clients, nil
	}
	if version := settings.Read(ClientPrefix).Version; version != cache.version {
		clients := ClientSet{ByID: map[string]*Client{}}
		for name := range settings.Below(ClientPrefix) {
			c, err := LoadClient(settings, name)
			if err != nil {
				return ClientSet{}, err
			}
			clients.All = append(clients.All, c)
			clients.ByID[c.ID] = c
		}
		cache.clients, cache.version = clients, version
	}
	cache.settings = settings
	return cache.clients, nil
}

// KeysOf returns the names of the keys of a provider's clients.
func (s ClientSet) KeysOf(p *Provider) map[string]bool {
	names := map[string]bool{}
	for _, id := range p.AllowedClientIDs {
		if c := s.ByID[id]; c != nil {
			names[c.Key] = true
		}
		if id == "*" {
			for _, c := range s.All {
				names[c.Key] = true
			}
		}
	}
	return names
}
