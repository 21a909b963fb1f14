package pki

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/tokengrove/grove/engine"
)

const rolePrefix = "role/"

// role holds the fields of roleSchema.
type role struct {
	nameRules
	subjectFields
	keySpec
	profile
	signatureOptions
	validityRules
	IssuerRef       string `json:"issuer_ref"`
	RevokeWithToken bool   `json:"revoke_with_token"`
	GenerateLease   bool   `json:"generate_lease"`
	NoStore         bool   `json:"no_store"`
}

// decodeRole returns nil for a missing entry.
func decodeRole(stored []byte) (*role, error) {
	if stored == nil {
		return nil, nil
	}
	r := &role{}
	if err := json.Unmarshal(stored, r); err != nil {
		return nil, fmt.Errorf("decoding a role: %w", err)
	}
	return r, nil
}

// role returns the role in the path for reading.
func (e *Engine) role(rq *engine.Request) (*role, error) {
	r, err := e.roles.Load(rq, rolePrefix+rq.Text("role"), decodeRole)
	if r == nil && err == nil {
		err = engine.Invalid("unknown role: %s", rq.Text("role"))
	}
	return r, err
}

func listRoles(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	return &engine.Response{Keys: rq.ListPage(rolePrefix)}, nil
}

func readRole(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	r, err := engine.LoadOrNil(rq.Storage, rolePrefix+rq.Text("name"), &role{})
	if r == nil {
		return nil, cmp.Or(err, engine.ErrNotFound)
	}
	return respondWith(r, roleSchema)
}

func deleteRole(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	rq.Storage.Delete(rolePrefix + rq.Text("name"))
	return nil, nil
}

func writeRole(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	entry, r := rolePrefix+rq.Text("name"), &role{}
	found, err := rq.Storage.Load(entry, r)
	if err != nil || (!found && rq.Op == engine.Patch) {
		return nil, cmp.Or(err, engine.Missing("unknown role: %s", rq.Text("name")))
	}
	tied, allowedIPs, hadNetworks := r.RevokeWithToken, r.IPs, len(r.IPBlocks) > 0
	if err := update(r, roleSchema, rq); err != nil {
		return nil, err
	}
	if rq.Op == engine.Write && !rq.Has("revoke_with_token") { // Vault's clients do not know the field
		r.RevokeWithToken = tied
	}
	sent, inBody := rq.Client.Sent["allow_ip_sans"]
	resetsIPs := rq.Op == engine.Patch && inBody && sent == nil
	switch {
	case resetsIPs, !found && !rq.Has("allow_ip_sans"):
		r.IPs = r.AnyName || len(r.IPBlocks) > 0
	case rq.Has("allow_ip_sans"):
	case allowedIPs && hadNetworks && len(r.IPBlocks) == 0:
		return nil, engine.Invalid("without allowed_ip_sans_cidr, the role would allow every IP address: " +
			"send allow_ip_sans=false for none, or true for all")
	default:
		r.IPs = allowedIPs
	}
	warnings, err := r.check()
	if err != nil {
		return nil, err
	}
	if err := rq.Storage.Save(entry, r); err != nil {
		return nil, err
	}
	data, err := show(r, roleSchema)
	return &engine.Response{Data: data, Warnings: warnings}, err
}

// check refuses a role that could not be enforced as it is written, and fills in defaults.
func (r *role) check() (warnings []string, err error) {
	r.IssuerRef, r.Type = cmp.Or(r.IssuerRef, defaultRef), cmp.Or(r.Type, keyRSA)
	if err := checkChoice("key_type", r.Type, keyRSA, keyEC, keyEd25519, keyAny); err != nil {
		return nil, err
	}
	if r.Type != keyAny {
		if r.keySpec, err = r.complete(); err != nil {
			return nil, err
		}
	}
	if r.NoStore && r.RevokeWithToken {
		return nil, engine.Invalid("revoke_with_token needs a record of each certificate, so no_store must be false, " +
			"or the write must set revoke_with_token to false")
	}
	if r.NoStore && r.GenerateLease {
		r.GenerateLease = false
		warnings = append(warnings, "The certificates of this role get no lease, because no_store is true.")
	}
	return slices.Concat(warnings, r.nameRules.warnings(), r.profile.warnings(false)),
		cmp.Or(r.nameRules.check(), r.profile.check(), r.signatureOptions.check(r.Type), r.validityRules.check())
}

// checkKey refuses the key of a CSR that has another type than the role's, or is shorter.
func (r *role) checkKey(k keySpec) error {
	switch {
	case r.Type != keyAny && k.Type != r.Type:
		return engine.Invalid("the role requires keys of type %s, got %s", r.Type, k.Type)
	case k.Bits < r.Bits && (k.Type == keyRSA || r.Type == keyEC):
		return engine.Invalid("the role requires keys of at least %d bits, got %d", r.Bits, k.Bits)
	}
	return nil
}

// parseTime reads an optional time.
func parseTime(field, text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	t, err := time.Parse(time.RFC3339, text)
	if err != nil || t.Year() < 1950 || t.UTC().Year() > 9999 {
		return t, engine.Invalid("%s must be a time such as 2030-01-31T00:00:00Z, got %.100q", field, text)
	}
	return t.UTC(), nil
}
