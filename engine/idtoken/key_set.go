package idtoken

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/tokengrove/grove/fsm/setting"
	"github.com/tokengrove/grove/fsm/token"
)

// KeySet holds all keys. Its users share it, and must not modify it.
type KeySet struct {
	ByName map[string]*Key

	pairs map[string]*keyPair // by their key ID
	// decoded lets the next KeySet reuse the keys that have not changed.
	decoded    map[setting.Version]*Key
	version    setting.Version // of all keys
	published  *publishedKeys  // nil without keys
	ofProvider bool            // the set is a result of Only
}

// publishedKeys is the encoded set of public keys. Strangers ask for it, so they share one copy.
type publishedKeys struct {
	mu   sync.Mutex
	json []byte
	// The text holds from one instant until the first of its keys expires.
	from, until token.Instant
}

// KeyCache decodes each key once after a change. It is safe for concurrent use.
type KeyCache struct {
	last     atomic.Pointer[cachedKeys]
	updating sync.Mutex // lets a burst of requests share one decoding
}

type cachedKeys struct {
	settings setting.Table
	keys     KeySet
}

// Keys returns the keys in settings. It takes constant time until a setting changes.
func (c *KeyCache) Keys(settings setting.Table) (keys KeySet, err error) {
	if last := c.last.Load(); last != nil && last.settings == settings {
		return last.keys, nil
	}
	c.updating.Lock()
	defer c.updating.Unlock()
	if last := c.last.Load(); last != nil {
		keys = last.keys
	}
	if keys, err = keys.updated(settings); err == nil {
		c.last.Store(&cachedKeys{settings, keys})
	}
	return keys, err
}

// updated returns the keys in settings.
func (s KeySet) updated(settings setting.Table) (next KeySet, err error) {
	version := settings.Read(KeyPrefix).Version
	if version == s.version {
		return s, nil
	}
	next = KeySet{
		ByName: map[string]*Key{}, pairs: map[string]*keyPair{}, decoded: map[setting.Version]*Key{}, version: version,
		published: new(publishedKeys),
	}
	for name := range settings.Below(KeyPrefix) {
		_, keyVersion := settings.Get(KeyPrefix + name)
		k := s.decoded[keyVersion]
		if k == nil {
			if k, err = Load[Key](settings, KeyPrefix+name); err != nil {
				return KeySet{}, err
			}
		}
		next.ByName[name], next.decoded[keyVersion] = k, k
		for _, p := range k.pairs() {
			next.pairs[p.Public.KeyID] = p
		}
	}
	return next, nil
}

// Only returns the keys that satisfy keep, for Published at a provider.
func (s KeySet) Only(keep func(name string) bool) KeySet {
	kept := maps.Clone(s.ByName)
	maps.DeleteFunc(kept, func(name string, _ *Key) bool { return !keep(name) })
	isWithheld := func(k *Key) bool { return !s.Publishes(k) }
	if len(kept) == len(s.ByName) && !slices.ContainsFunc(slices.Collect(maps.Values(kept)), isWithheld) {
		return s
	}
	return KeySet{ByName: kept, ofProvider: true}
}

// Published returns the JSON of the public keys that are valid at now. The caller must not change it.
func (s KeySet) Published(now token.Instant) ([]byte, error) {
	cached := cmp.Or(s.published, new(publishedKeys))
	cached.mu.Lock()
	defer cached.mu.Unlock()
	if cached.from <= now && now < cached.until {
		return cached.json, nil
	}
	public, from, until := []jose.JSONWebKey{}, token.Instant(0), token.Instant(math.MaxInt64)
	for _, name := range slices.Sorted(maps.Keys(s.ByName)) {
		if !s.Publishes(s.ByName[name]) {
			continue
		}
		for _, p := range s.ByName[name].pairs() {
			if p.expired(now) {
				from = max(from, p.Deadline)
				continue
			}
			public, until = append(public, p.Public), min(until, cmp.Or(p.Deadline, until))
		}
	}
	text, err := json.Marshal(jose.JSONWebKeySet{Keys: public})
	if err != nil {
		return nil, fmt.Errorf("encoding the public keys: %w", err)
	}
	cached.json, cached.from, cached.until = append(text, '\n'), from, until
	return cached.json, nil
}

// Publishes reports whether Published has the pairs of k. Only providers publish a key that no role may
// use, because the writer of a client chooses the audience of its tokens.
func (s KeySet) Publishes(k *Key) bool { return s.ofProvider || !k.ClientsOnly }

// verifySignature reports whether a key that is valid at now has signed a JWT. If so, it decodes the claims.
func (s KeySet) verifySignature(parsed *jwt.JSONWebToken, now token.Instant, claims ...any) bool {
	p := s.pairs[parsed.Headers[0].KeyID] // the compact form has one header
	return p != nil && !p.expired(now) && parsed.Claims(p.Public, claims...) == nil
}

// HasSigned reports whether a key that is valid at now has signed a JWT.
func (s KeySet) HasSigned(text string, now token.Instant) bool {
	if len(s.ByName) == 0 {
		return false
	}
	parsed, err := jwt.ParseSigned(text, Algorithms)
	return err == nil && s.verifySignature(parsed, now)
}

// Verify checks the signature, the times, the issuer and, unless it is empty, the audience of a
// JWT. It returns the claims.
func (s KeySet) Verify(
	calendar token.Calendar, text, issuer, audience string, now token.Instant,
) (claims map[string]any, err error) {
	parsed, err := jwt.ParseSigned(text, Algorithms)
	if err != nil {
		return nil, fmt.Errorf("error parsing token: %w", err)
	}
	var registered jwt.Claims
	if !s.verifySignature(parsed, now, &registered, &claims) {
		return nil, errors.New("unable to validate the token signature")
	}
	expected := jwt.Expected{Issuer: issuer, Time: calendar.Time(now)}
	if audience != "" {
		expected.AnyAudience = jwt.Audience{audience}
	}
	// Validate tolerates a signer whose clock is ahead. The expiry gets no such leeway.
	if err = registered.Validate(expected); err == nil && !calendar.Time(now).Before(registered.Expiry.Time()) {
		err = jwt.ErrExpired
	}
	if err != nil {
		return nil, fmt.Errorf("error validating claims: %w", err)
	}
	return claims, nil
}
