package token

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/tokengrove/grove/fsm/refusal"
)

// Bounds of the Constraints of one token.
const (
	MaxAudience       = 16
	MaxActors         = 8
	MaxScope          = 64
	MaxWiderScopes    = 4
	MaxConstraintText = 512 // bytes of one name
)

// Binding ties a token to a client certificate (RFC 8705). Both fields are SHA-256 digests in unpadded
// base64url.
type Binding struct {
	// Key is the digest of the SubjectPublicKeyInfo. Only this field is compared, so a certificate that
	// is renewed for the same key keeps working.
	Key string
	// Thumbprint is the digest of the certificate, which OAuth calls x5t#S256.
	Thumbprint string
}

// digestLength is the length of each field of a Binding.
const digestLength = 43

// NewBinding returns the binding to a certificate. Both arguments are in DER.
func NewBinding(publicKeyInfo, certificate []byte) Binding {
	key, thumbprint := sha256.Sum256(publicKeyInfo), sha256.Sum256(certificate)
	var encoded [2 * digestLength]byte
	base64.RawURLEncoding.Encode(encoded[:], key[:])
	base64.RawURLEncoding.Encode(encoded[digestLength:], thumbprint[:])
	both := string(encoded[:])
	return Binding{Key: both[:digestLength], Thumbprint: both[digestLength:]}
}

// IsZero reports whether b names no certificate.
func (b Binding) IsZero() bool { return b == Binding{} }

// Constraints say who may present a token, at which services, and on whose behalf. They never change,
// and pass to every token that is made from the token, whatever the rights of its creator are.
type Constraints struct {
	Binding Binding
	// Audience names the services that may accept the token. If it is empty, all may.
	Audience []string
	// Actors is the chain of delegation (RFC 8693), oldest first.
	Actors []string
	// Scope names the only policies that grant anything to the token. It also applies to the
	// policies of the token's entity. If it is empty, all policies grant.
	Scope []string
	// WiderScopes are the scopes that Scope has replaced, oldest first. Each must still allow a request:
	// the most specific rule decides, so fewer policies can grant more. Only Derive sets the field.
	WiderScopes [][]string
}

// PackedConstraints is the stored form of Constraints, "" for none. The layout is on disk and on the
// wire, with the texts and lists of PackedLimits:
//
//	key (text) | thumbprint (text) | audience (sorted list) | actors (list) | scope, wider scopes (sorted lists, if any)
type PackedConstraints string

// Pack returns the stored form of c.
func (c Constraints) Pack() PackedConstraints {
	if c.Binding.IsZero() && len(c.Audience)+len(c.Actors)+len(c.Scope) == 0 {
		return ""
	}
	var w packer
	w.text(c.Binding.Key)
	w.text(c.Binding.Thumbprint)
	w.list(slices.Compact(slices.Sorted(slices.Values(c.Audience))))
	w.list(c.Actors)
	if len(c.Scope) > 0 {
		w.list(slices.Compact(slices.Sorted(slices.Values(c.Scope))))
		for _, wider := range c.WiderScopes {
			w.list(wider)
		}
	}
	return PackedConstraints(w.String())
}

// Unpack decodes p. Its texts share the memory of p, and its lists are new.
func (p PackedConstraints) Unpack() Constraints {
	r := unpacker{rest: string(p)}
	c := Constraints{Binding: r.binding(), Audience: r.list(), Actors: r.list(), Scope: r.list()}
	for wider := r.list(); len(wider) > 0; wider = r.list() {
		c.WiderScopes = append(c.WiderScopes, wider)
	}
	return c
}

// Scopes returns WiderScopes and then Scope, or nil if the token has no scope.
func (p PackedConstraints) Scopes() [][]string {
	if p == "" {
		return nil
	}
	c := p.Unpack()
	if len(c.Scope) == 0 {
		return nil
	}
	return append(c.WiderScopes, c.Scope)
}

func (r *unpacker) binding() Binding { return Binding{Key: r.text(), Thumbprint: r.text()} }

// Binding returns Constraints.Binding. It does not allocate.
func (p PackedConstraints) Binding() Binding {
	r := unpacker{rest: string(p)}
	return r.binding()
}

// Audience returns Constraints.Audience, sorted.
func (p PackedConstraints) Audience() []string { return p.Unpack().Audience }

// Actors returns Constraints.Actors.
func (p PackedConstraints) Actors() []string { return p.Unpack().Actors }

// Scope returns Constraints.Scope, sorted. Every request calls it.
func (p PackedConstraints) Scope() []string {
	if p == "" {
		return nil
	}
	return p.Unpack().Scope
}

// Validate returns a refusal unless p is a result of Pack, and within the bounds.
func (p PackedConstraints) Validate() error {
	if p == "" {
		return nil
	}
	c := p.Unpack()
	wellFormed := c.Pack() == p && c.Binding.isZeroOrValid()
	if !wellFormed || !areNames(c.Audience, MaxAudience) || !areNames(c.Actors, MaxActors) {
		return refusal.New(refusal.InvalidConstraints, MaxAudience, MaxActors, MaxConstraintText)
	}
	for i, scope := range p.Scopes() {
		if i > MaxWiderScopes || !areNames(scope, MaxScope) {
			return refusal.New(refusal.InvalidScope, MaxScope, MaxConstraintText, MaxWiderScopes)
		}
	}
	return nil
}

func (b Binding) isZeroOrValid() bool {
	return b.IsZero() || (isDigest(b.Key) && isDigest(b.Thumbprint))
}

func isDigest(text string) bool {
	digest, err := base64.RawURLEncoding.DecodeString(text)
	return err == nil && len(text) == digestLength && len(digest) == sha256.Size
}

func areNames(names []string, most int) bool {
	return len(names) <= most && !slices.ContainsFunc(names, func(s string) bool {
		if s == "" || len(s) > MaxConstraintText {
			return true
		}
		return !utf8.ValidString(s) || strings.ContainsFunc(s, unicode.IsControl)
	})
}

// Derive returns the constraints of a new token whose creator has p and has asked for asked. The
// creator may ask for a binding with its own key, for a part of its audience and its scope, and for
// further actors.
func (p PackedConstraints) Derive(asked PackedConstraints) (PackedConstraints, error) {
	if asked == "" {
		return p, nil
	}
	if err := asked.Validate(); err != nil {
		return "", err
	}
	creator, c := p.Unpack(), asked.Unpack()
	c.Binding, c.Actors = cmp.Or(c.Binding, creator.Binding), append(creator.Actors, c.Actors...)
	if len(c.Audience) == 0 {
		c.Audience = creator.Audience
	}
	if len(c.Scope) == 0 || slices.Equal(c.Scope, creator.Scope) {
		c.Scope, c.WiderScopes = creator.Scope, creator.WiderScopes
	} else {
		c.WiderScopes = p.Scopes()
	}
	derived := c.Pack()
	if err := cmp.Or(derived.Validate(), derived.CheckWithin(p)); err != nil {
		return "", err
	}
	return derived, nil
}

// CheckWithin returns a refusal unless p is at least as strict as creator. p must keep the
// creator's key and actors, and may narrow its audience and its scope, but not widen them.
func (p PackedConstraints) CheckWithin(creator PackedConstraints) error {
	if creator == "" || p == creator {
		return nil
	}
	c, outer := p.Unpack(), creator.Unpack()
	scopes, kept := p.Scopes(), creator.Scopes()
	switch {
	case !outer.Binding.IsZero() && c.Binding.Key != outer.Binding.Key:
		return refusal.New(refusal.BindingDiffers)
	case exceeds(c.Scope, outer.Scope), len(scopes) < len(kept), !slices.EqualFunc(scopes[:len(kept)], kept, slices.Equal):
		return refusal.New(refusal.ScopeExceedsCreator)
	case exceeds(c.Audience, outer.Audience):
		return refusal.New(refusal.AudienceExceedsCreator)
	case len(c.Actors) < len(outer.Actors) || !slices.Equal(c.Actors[:len(outer.Actors)], outer.Actors):
		return refusal.New(refusal.ActorsDiffer)
	}
	return nil
}

// exceeds reports whether names covers more than outer. An empty list covers everything.
func exceeds(names, outer []string) bool {
	isOutside := func(name string) bool { return !slices.Contains(outer, name) }
	return len(outer) > 0 && (len(names) == 0 || slices.ContainsFunc(names, isOutside))
}
