package approle

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/lockout"
)

// role is the stored form of a role.
type role struct {
	engine.TokenParams
	Deprecated  engine.DeprecatedParams `json:"old,omitzero"`
	ID          string                  `json:"role_id"`
	PaddedID    string                  `json:"padded_role_id,omitempty"` // ID as written, if it had spaces around it
	Key         []byte                  `json:"hmac_key"`                 // the HMAC key for secret IDs
	NoSecretID  bool                    `json:"unbound,omitempty"`
	SecretUses  uint32                  `json:"secret_id_num_uses,omitempty"`
	SecretTTL   time.Duration           `json:"secret_id_ttl,omitempty"`
	SecretCIDRs []string                `json:"secret_id_bound_cidrs,omitempty"`
	Local       bool                    `json:"local_secret_ids,omitempty"`
	name        string
}

func roleName(rq *engine.Request) string { return strings.ToLower(rq.Text("role_name")) }

// HasRole reports whether the storage of an AppRole method has a role with that name, in lower case.
func HasRole(tx *engine.Tx, name string) bool {
	r, _ := loadRole(tx, name)
	return r != nil
}

// HasRoleID reports whether the storage of an AppRole method has a role with that ID.
func HasRoleID(tx *engine.Tx, id string) bool {
	_, found := tx.Find(roleIDKey(id))
	return found
}

// roleIDKey returns the storage key that maps a role ID to its role's name. The ID is hashed
// because it may be any string, while keys are restricted.
func roleIDKey(id string) string {
	h := sha256.Sum256([]byte(id))
	return "role_id/" + hex.EncodeToString(h[:])
}

// loadRole returns the named role, or nil if it does not exist.
func loadRole(tx *engine.Tx, name string) (*role, error) {
	return engine.LoadOrNil(tx, "role/"+name, &role{name: name})
}

// requireRole loads the role named in the request path and fails if it does not exist.
func requireRole(rq *engine.Request) (*role, error) {
	r, err := loadRole(rq.Storage, roleName(rq))
	if err == nil && r == nil {
		err = engine.Missing("role %q does not exist", roleName(rq))
	}
	return r, err
}

// writtenID returns the role ID as it reads back. Logins ignore the spaces around it.
func (r *role) writtenID() string { return cmp.Or(r.PaddedID, r.ID) }

func (r *role) save(rq *engine.Request) error { return rq.Storage.Save("role/"+r.name, r) }

func readRole(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	r, err := loadRole(rq.Storage, roleName(rq))
	if r == nil {
		return nil, cmp.Or(err, engine.ErrNotFound)
	}
	return &engine.Response{Data: r.show()}, nil
}

func (r *role) show() map[string]any {
	data := map[string]any{
		"bind_secret_id": !r.NoSecretID, "local_secret_ids": r.Local, "secret_id_bound_cidrs": r.SecretCIDRs,
		"secret_id_num_uses": r.SecretUses, "secret_id_ttl": engine.Whole(r.SecretTTL),
	}
	r.Show(data)
	r.Deprecated.Show(data)
	return data
}

// deleteRole deletes a role with all its secret IDs.
func deleteRole(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	r, err := loadRole(rq.Storage, roleName(rq))
	if err != nil {
		return nil, err
	}
	// The deletion of a missing role reaches the log too: a restore to a moment may bring it back.
	name := roleName(rq)
	rq.Storage.DeletePrefix("secret_id/" + name + "/")
	rq.Storage.DeletePrefix("accessor/" + name + "/")
	rq.Storage.DeletePrefix("ended/" + name + "/")
	if r == nil {
		rq.Storage.Delete("role/" + name)
		return nil, nil
	}
	if len(rq.Storage.List(r.barKey(""))) > 0 { // a migration may bring the role back
		rq.Storage.Put(r.barHMACKey(), r.Key)
	}
	if rq.Adoption() != engine.NeverAdopted {
		err = rq.Storage.Save(r.deletionKey(), rq.Now)
	}
	rq.Storage.Delete(roleIDKey(r.ID))
	rq.Storage.Delete("role/" + r.name)
	return nil, err
}

// writeRole creates or updates a role.
func writeRole(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	r, err := loadRole(rq.Storage, roleName(rq))
	if err != nil {
		return nil, err
	}
	id := ""
	switch {
	case r == nil:
		if r, id, err = newRole(rq); err != nil {
			return nil, err
		}
	case rq.Has("local_secret_ids"):
		return nil, engine.Invalid("local_secret_ids can only be modified during role creation")
	default:
		id = r.writtenID()
	}
	if rq.Has("role_id") {
		if id = rq.Text("role_id"); strings.TrimSpace(id) == "" {
			return nil, engine.Invalid("invalid role_id supplied, or failed to generate a role_id")
		}
	}
	if err := r.setRoleID(rq, id); err != nil {
		return nil, err
	}
	if err := r.applyFields(rq.Values, rq.Mount.MaxTTL); err != nil {
		return nil, err
	}
	return &engine.Response{Warnings: r.warnings(rq)}, r.save(rq)
}

// warnings describes the settings that do not take effect as written.
func (r *role) warnings(rq *engine.Request) (all []string) {
	if kind, ok := strings.CutPrefix(rq.Text("token_type"), "default-"); ok {
		all = append(all, fmt.Sprintf("default-%s has no useful meaning; adjusting to %[1]s", kind))
	}
	if r.MaxTTL > rq.Mount.MaxTTL {
		all = append(all, "token_max_ttl is greater than the backend mount's maximum TTL value; "+
			"issued tokens' max TTL value will be truncated")
	}
	return all
}

// newRole returns a role with an HMAC key, and a random role ID for it.
func newRole(rq *engine.Request) (*role, string, error) {
	r := &role{name: roleName(rq), Key: make([]byte, 32), Local: rq.Boolean("local_secret_ids")}
	if earlier, found := rq.Storage.Find(r.barHMACKey()); found {
		r.Key = earlier
	} else if _, err := io.ReadFull(rq.Rand, r.Key); err != nil {
		return nil, "", fmt.Errorf("reading random bytes: %w", err)
	}
	id, err := newUUID(rq.Rand)
	return r, id, err
}

// setRoleID assigns a role ID, which must be unique in the mount, and updates the index.
func (r *role) setRoleID(rq *engine.Request, written string) error {
	id := strings.TrimSpace(written)
	if r.PaddedID = ""; id != written {
		r.PaddedID = written
	}
	if id == r.ID {
		return nil
	}
	if len(id) > lockout.MaxAlias {
		return engine.Invalid("a role_id has at most %d bytes, this one has %d", lockout.MaxAlias, len(id))
	}
	if _, taken := rq.Storage.Find(roleIDKey(id)); taken {
		return engine.Invalid("role_id already in use")
	}
	if r.ID != "" {
		rq.Storage.Delete(roleIDKey(r.ID))
	}
	r.ID = id
	rq.Storage.Put(roleIDKey(id), []byte(r.name))
	return nil
}

// applyFields validates and applies the fields that are present in v.
func (r *role) applyFields(v engine.Values, maxTTL time.Duration) error {
	if err := r.Update(v); err != nil {
		return err
	}
	if err := r.Deprecated.Update(v, &r.TokenParams); err != nil {
		return err
	}
	if r.Deprecated.Period > maxTTL { // token_period is capped at login instead
		return periodTooLongError(r.Deprecated.Period, maxTTL)
	}
	if v.Has("bind_secret_id") {
		r.NoSecretID = !v.Boolean("bind_secret_id")
	}
	if err := r.applySecretIDFields(v); err != nil {
		return err
	}
	if r.NoSecretID && len(r.SecretCIDRs) == 0 && len(r.BoundCIDRs) == 0 {
		return engine.Invalid("at least one constraint should be enabled on the role: bind_secret_id, " +
			"secret_id_bound_cidrs or token_bound_cidrs")
	}
	return nil
}

func periodTooLongError(period, maxTTL time.Duration) error {
	return engine.Invalid("period of %q is greater than the backend's maximum lease TTL of %q", period, maxTTL)
}

// applySecretIDFields applies the fields that restrict the role's secret IDs.
func (r *role) applySecretIDFields(v engine.Values) error {
	for _, name := range []string{"bound_cidr_list", "secret_id_bound_cidrs"} {
		if v.Has(name) {
			cidrs, err := parseCIDRList(v.Strings(name))
			if err != nil {
				return err
			}
			r.SecretCIDRs = cidrs
		}
	}
	if v.Has("secret_id_num_uses") {
		n, err := parseUses("secret_id_num_uses", v.Integer("secret_id_num_uses"))
		if err != nil {
			return err
		}
		r.SecretUses = n
	}
	engine.Set(v, "secret_id_ttl", &r.SecretTTL)
	return nil
}

// parseCIDRList validates CIDRs and returns them trimmed and in lower case, but otherwise as
// written. An empty list yields nil.
func parseCIDRList(in []string) ([]string, error) {
	var out []string
	for _, c := range in {
		out = append(out, strings.ToLower(strings.TrimSpace(c)))
	}
	if _, err := engine.ParseCIDRs(out); err != nil {
		return nil, engine.Invalid("failed to validate CIDR blocks: %v", err)
	}
	return out, nil
}

const maxUses = 1<<31 - 1

// parseUses validates the use count n of the named field.
func parseUses(name string, n int64) (uint32, error) {
	switch {
	case n < 0:
		return 0, engine.Invalid("%s cannot be negative", name)
	case n > maxUses:
		return 0, engine.Invalid("field %s: at most %d uses are allowed", name, maxUses)
	}
	return uint32(n), nil
}
