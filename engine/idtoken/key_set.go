package idtoken

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/tokengrove/grove/fsm/setting"
	"github.com/tokengrove/grove/fsm/token"
)

// KeySet holds all keys by name. Its users share it, and must not modify it.
type KeySet map[string]*Key

// KeyCache decodes the keys once after each change. It is safe for concurrent use.
type KeyCache struct{ last atomic.Pointer[cachedKeys] }

type cachedKeys struct {
	keys    KeySet
	version setting.Version
}

// Keys returns the keys in settings.
func (c *KeyCache) Keys(settings setting.Table) (keys KeySet, err error) {
	version := settings.Read(KeyPrefix).Version
	if last := c.last.Load(); last != nil && last.version == version {
		return last.keys, nil
	}
	keys = KeySet{}
	for name := range settings.Below(KeyPrefix) {
		if keys[name], err = Load[Key](settings, KeyPrefix+name); err != nil {
			return nil, err
		}
	}
	c.last.Store(&cachedKeys{keys, version})
	return keys, nil
}

// Published returns the public keys that are valid at now.
func (s KeySet) Published(now token.Instant) *jose.JSONWebKeySet {
	public := []jose.JSONWebKey{}
	for _, name := range slices.Sorted(maps.Keys(s)) {
		public = append(public, s[name].Current.Public, s[name].Next.Public)
		for _, p := range s[name].Retired {
			if !p.expired(now) {
				public = append(public, p.Public)
			}
		}
	}
	return &jose.JSONWebKeySet{Keys: public}
}

// HasSigned reports whether a key that is valid at now has signed a JWT.
func (s KeySet) HasSigned(text string, now token.Instant) bool {
	if len(s) == 0 {
		return false
	}
	parsed, err := jwt.ParseSigned(text, Algorithms)
	return err == nil && parsed.Claims(s.Published(now)) == nil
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
	if parsed.Claims(s.Published(now), &registered, &claims) != nil {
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
