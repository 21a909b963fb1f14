package audit

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"hash"
	"net/textproto"
	"slices"
	"sync"

	table "github.com/tokengrove/grove/fsm/audit"
)

// Hash returns the HMAC of text as it appears in the log of a device with the given salt.
func Hash(salt table.Salt, text string) string { return newKeyedHash(salt).text(text) }

// keyedHash computes the HMACs of one salt, and reuses its buffers.
type keyedHash struct {
	hmac  hash.Hash
	input []byte
	sum   [sha256.Size]byte
}

const hashPrefix = "hmac-sha256:"

func newKeyedHash(salt table.Salt) *keyedHash { return &keyedHash{hmac: hmac.New(sha256.New, salt[:])} }

// append appends the formatted HMAC of value.
func (k *keyedHash) append(out, value []byte) []byte {
	k.hmac.Reset()
	k.hmac.Write(value)
	return hex.AppendEncode(append(out, hashPrefix...), k.hmac.Sum(k.sum[:0]))
}

func (k *keyedHash) text(s string) string {
	var out [len(hashPrefix) + 2*sha256.Size]byte
	k.input = append(k.input[:0], s...)
	defer clear(k.input) // it may be a secret
	return string(k.append(out[:0], k.input))
}

// hasher replaces secrets with their HMACs.
type hasher struct {
	salt      table.Salt
	saltID    string     // see Trail.Device
	raw       bool       // log_raw: disables hashing
	accessors bool       // hmac_accessor: also hash accessors
	stored    bool       // see forStoredData
	keyed     *sync.Pool // of *keyedHash; resetting one is cheaper than creating one
}

func newHasher(salt table.Salt) hasher {
	return hasher{
		salt: salt, saltID: Hash(salt, "")[len(hashPrefix):][:8], accessors: true,
		keyed: &sync.Pool{New: func() any { return newKeyedHash(salt) }},
	}
}

// text hashes s unless it is empty.
func (h *hasher) text(s string) string {
	if h.raw || s == "" {
		return s
	}
	keyed := h.keyed.Get().(*keyedHash)
	defer h.keyed.Put(keyed)
	return keyed.text(s)
}

func (h *hasher) accessor(s string) string {
	if !h.accessors {
		return s
	}
	return h.text(s)
}

func (h *hasher) auth(a *Auth) *Auth {
	if a == nil {
		return nil
	}
	out := *a
	out.ClientToken, out.Accessor = h.text(a.ClientToken), h.accessor(a.Accessor)
	boundAuth(&out)
	return &out
}

// data hashes all strings and numbers in m, except under the top-level keys listed in plain.
func (h *hasher) data(m map[string]any, plain []string) map[string]any {
	if h.raw || len(m) == 0 {
		return m
	}
	out := make(map[string]any, len(m))
	for k, e := range m { // order: fills a map
		if slices.Contains(plain, k) {
			out[k] = e
		} else {
			out[h.name(k, e)] = h.value(e)
		}
	}
	return out
}

// value hashes the strings in e. It also hashes each json.Number, because a password may be
// numeric. Booleans, usual map keys and the counts from elideList stay readable.
func (h *hasher) value(e any) any {
	switch e := e.(type) {
	case string:
		return h.text(e)
	case json.Number:
		if h.raw {
			return e
		}
		return h.text(e.String())
	case []string:
		out := make([]string, len(e))
		for i, s := range e {
			out[i] = h.text(s)
		}
		return out
	case []any:
		out := make([]any, len(e))
		for i, x := range e {
			out[i] = h.value(x)
		}
		return out
	case map[string]any:
		return h.data(e, nil)
	case map[string]string:
		out := make(map[string]string, len(e))
		for k, s := range e { // order: fills a map
			out[h.name(k, s)] = h.text(s)
		}
		return out
	}
	return e
}

// secretHeaders carry tokens or passcodes: they are never written in clear.
var secretHeaders = []string{"X-Vault-Token", "Authorization", "X-Vault-Mfa"}

// IsSecretHeader reports whether devices always hash the header with a canonical name.
func IsSecretHeader(name string) bool { return slices.Contains(secretHeaders, name) }

// headers returns the audited request headers, hashed as configured.
func (h *hasher) headers(hs []table.Header, all map[string][]string) map[string][]string {
	var out map[string][]string
	for _, header := range hs {
		name := textproto.CanonicalMIMEHeaderKey(header.Name)
		values := all[name]
		if len(values) == 0 {
			continue
		}
		if out == nil {
			out = map[string][]string{}
		}
		shown := slices.Clone(values)
		if secret := IsSecretHeader(name); header.HMAC || secret {
			for i, s := range shown {
				if shown[i] = h.text(s); h.raw && secret {
					shown[i] = Hash(h.salt, s)
				}
			}
		}
		out[header.Name] = shown
	}
	return out
}

func (h *hasher) wrapInfo(w *WrapInfo) *WrapInfo {
	if w == nil {
		return nil
	}
	out := *w
	out.Token, out.Accessor, out.WrappedAccessor = h.text(w.Token), h.accessor(w.Accessor),
		h.accessor(w.WrappedAccessor)
	return &out
}
