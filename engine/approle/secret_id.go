package approle

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
)

// secretEntry is the stored form of a secret ID.
type secretEntry struct {
	Accessor   string            `json:"accessor"`
	Uses       uint32            `json:"num_uses,omitempty"` // remaining uses; 0 means unlimited
	TTL        time.Duration     `json:"ttl,omitempty"`
	Created    token.Instant     `json:"created"`
	Updated    token.Instant     `json:"updated"`
	Deadline   token.Instant     `json:"deadline,omitempty"`
	Metadata   map[string]string `json:"metadata,omitempty"`
	CIDRs      []string          `json:"cidr_list,omitempty"`
	TokenCIDRs []string          `json:"token_bound_cidrs,omitempty"`
	Generated  bool              `json:"generated,omitempty"` // by this mount, so no other server has it
	Origin     token.Origin      `json:"origin,omitempty"`    // ends with the secret ID itself

	// Unmoved counts those of Uses that are still at the old server of a migration. MoveEnds is the
	// deadline of the login that is moving them, or 0. Immovable uses are never tried again.
	Unmoved   uint32        `json:"unmoved,omitempty"`
	MoveEnds  token.Instant `json:"move_ends,omitempty"`
	Immovable bool          `json:"immovable,omitempty"`
}

func (s *secretEntry) expired(now token.Instant) bool { return s.Deadline != 0 && s.Deadline <= now }

// maxSecretID is the maximum length of a secret ID in bytes, as in Vault.
const maxSecretID = 4096

// hashSecret returns the HMAC under which a secret ID is stored.
func (r *role) hashSecret(id string) string {
	m := hmac.New(sha256.New, r.Key)
	m.Write([]byte(strings.TrimSpace(id)))
	return hex.EncodeToString(m.Sum(nil))
}

func (r *role) secretKey(sum string) string        { return "secret_id/" + r.name + "/" + sum }
func (r *role) accessorKey(accessor string) string { return "accessor/" + r.name + "/" + accessor }

// loadSecret returns the secret ID with the given HMAC, or nil if it is unknown or expired.
func (r *role) loadSecret(rq *engine.Request, sum string) (*secretEntry, error) {
	s := new(secretEntry)
	ok, err := rq.Storage.Load(r.secretKey(sum), s)
	if err != nil || !ok || s.expired(rq.Now) {
		return nil, err
	}
	return s, nil
}

// deleteSecret deletes a secret ID and its accessor. The old server of a migration may have the same
// secret ID, which must not return from there.
func (r *role) deleteSecret(rq *engine.Request, sum string, s *secretEntry) {
	rq.Storage.Delete(r.accessorKey(s.Accessor))
	rq.Storage.Delete(r.secretKey(sum))
	if !s.Generated && rq.Adoption() != engine.NeverAdopted {
		r.bar(rq, sum)
	}
}

func listSecrets(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	r, err := loadRole(rq.Storage, roleName(rq))
	if r == nil {
		// Status 400, as in Vault. A 404 without a message means an empty list.
		return nil, cmp.Or(err, engine.Invalid("role %q does not exist", roleName(rq)))
	}
	return &engine.Response{Keys: rq.Storage.List("accessor/" + r.name + "/")}, nil
}

// generateSecret creates a random secret ID.
func generateSecret(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	id, err := newUUID(rq.Rand)
	if err != nil {
		return nil, err
	}
	return createSecret(rq, id, true)
}

// createCustomSecret creates a secret ID that the client has chosen.
func createCustomSecret(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	id := rq.Text("secret_id")
	switch {
	case strings.TrimSpace(id) == "":
		return nil, engine.Invalid("missing secret_id")
	case len(id) > maxSecretID:
		return nil, engine.Invalid("a secret_id has at most %d bytes, this one has %d", maxSecretID, len(id))
	}
	return createSecret(rq, id, false)
}

// createSecret stores a new secret ID and returns it in the response.
func createSecret(rq *engine.Request, id string, generated bool) (*engine.Response, error) {
	r, err := requireRole(rq)
	if err != nil {
		return nil, err
	}
	if r.NoSecretID {
		return nil, engine.Invalid("bind_secret_id is not set on the role")
	}
	s, err := r.newSecret(rq)
	if err != nil {
		return nil, err
	}
	s.Generated = generated
	if err := s.recordOrigin(rq); err != nil {
		return nil, err
	}
	sum := r.hashSecret(id)
	var old secretEntry
	switch ok, err := rq.Storage.Load(r.secretKey(sum), &old); {
	case err != nil:
		return nil, err
	case ok && !old.expired(rq.Now):
		return nil, engine.Invalid("failed to store secret_id: SecretID is already registered")
	case ok:
		r.deleteSecret(rq, sum, &old)
	}
	if !generated {
		if err := r.admitCustomSecret(rq, sum); err != nil {
			return nil, err
		}
	}
	if err := r.sweep(rq); err != nil {
		return nil, err
	}
	rq.Storage.Put(r.accessorKey(s.Accessor), []byte(sum))
	return &engine.Response{Data: map[string]any{
		"secret_id": id, "secret_id_accessor": s.Accessor, "secret_id_num_uses": s.Uses,
		"secret_id_ttl": engine.Whole(s.TTL),
	}}, rq.Storage.Save(r.secretKey(sum), s)
}

// newSecret builds an entry from the request and checks it against the limits of the role.
func (r *role) newSecret(rq *engine.Request) (*secretEntry, error) {
	s := &secretEntry{Uses: r.SecretUses, TTL: r.SecretTTL, Created: rq.Now, Updated: rq.Now}
	err := r.applyLimits(rq, s)
	if err != nil {
		return nil, err
	}
	if s.CIDRs, err = parseSubsetCIDRs(rq.Strings("cidr_list"), r.SecretCIDRs); err != nil {
		return nil, err
	}
	if s.TokenCIDRs, err = parseSubsetCIDRs(rq.Strings("token_bound_cidrs"), r.BoundCIDRs); err != nil {
		return nil, err
	}
	if s.Metadata, err = engine.ParseMetadata(rq.Text("metadata")); err != nil {
		return nil, engine.Invalid("failed to parse metadata: failed to parse the input: %v", err)
	}
	s.Accessor, err = newUUID(rq.Rand)
	return s, err
}

// applyLimits sets the use count and the expiry of s. A request can only lower the role's limits.
func (r *role) applyLimits(rq *engine.Request, s *secretEntry) error {
	var err error
	if rq.Has("num_uses") {
		if s.Uses, err = parseUses("num_uses", rq.Integer("num_uses")); err != nil {
			return err
		}
		if r.SecretUses > 0 && (s.Uses == 0 || s.Uses > r.SecretUses) {
			return engine.Invalid("num_uses cannot be higher than the role's secret_id_num_uses")
		}
	}
	if rq.Has("ttl") {
		s.TTL = rq.Seconds("ttl")
		if r.SecretTTL > 0 && (s.TTL == 0 || s.TTL > r.SecretTTL) {
			return engine.Invalid("ttl cannot be longer than the role's secret_id_ttl")
		}
	}
	if s.TTL = min(s.TTL, rq.Mount.MaxTTL); s.TTL > 0 {
		s.Deadline = rq.Now.Add(s.TTL)
		rq.NoteDeadline(s.Deadline)
	}
	return nil
}

// parseSubsetCIDRs parses the CIDRs of a secret ID, which must lie within outer, the CIDRs of its
// role.
func parseSubsetCIDRs(in, outer []string) ([]string, error) {
	cidrs, err := parseCIDRList(in)
	if err != nil {
		return nil, err
	}
	slices.Sort(cidrs)
	cidrs = slices.Compact(cidrs)
	if !engine.CIDRsWithin(cidrs, outer) {
		return nil, notSubsetError(cidrs, outer)
	}
	return cidrs, nil
}

func notSubsetError(inner, outer []string) error {
	return engine.Invalid("failed to verify subset relationship between CIDR blocks on the role %q and CIDR blocks "+
		"on the secret ID %q", outer, inner)
}

// show returns the response to a lookup.
func (s *secretEntry) show(calendar token.Calendar) *engine.Response {
	expiration := time.Time{}.Format(time.RFC3339Nano)
	if s.Deadline != 0 {
		expiration = calendar.Time(s.Deadline).Format(time.RFC3339Nano)
	}
	meta := s.Metadata
	if meta == nil {
		meta = map[string]string{}
	}
	return &engine.Response{Data: map[string]any{
		"secret_id_accessor": s.Accessor, "secret_id_num_uses": s.Uses, "secret_id_ttl": engine.Whole(s.TTL),
		"metadata":          meta,
		"creation_time":     calendar.Time(s.Created).Format(time.RFC3339Nano),
		"last_updated_time": calendar.Time(s.Updated).Format(time.RFC3339Nano), "expiration_time": expiration,
		"cidr_list": append([]string{}, s.CIDRs...), "token_bound_cidrs": append([]string{}, s.TokenCIDRs...),
	}}
}
