package approle

import (
	"cmp"
	"context"
	"maps"
	"net"
	"regexp"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/lockout"
	"github.com/tokengrove/grove/fsm/token"
)

const invalidCredentials = "invalid role or secret ID"

// dummyRole stands in for the role of an unknown role ID, so that the login does the same work as
// for a known one.
var dummyRole = &role{name: "-", Key: make([]byte, 32)}

// login checks a role ID and a secret ID, and consumes one use of the secret ID. An unknown role ID
// gets the same response as a wrong secret ID, and counts toward lockout in the same way. A lockout
// never refuses a correct generated secret ID.
func login(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	id, generated := strings.TrimSpace(rq.Text("role_id")), looksGenerated(rq.Text("secret_id"))
	switch {
	case id == "":
		return nil, engine.Invalid("missing role_id")
	case len(id) > lockout.MaxAlias, len(rq.Text("secret_id")) > maxSecretID:
		return nil, &engine.Denied{Text: invalidCredentials} // too long to be valid
	case !generated && rq.Locked(id):
		return nil, engine.ErrForbidden
	}
	r, err := findByRoleID(rq, id)
	if err != nil {
		return nil, err
	}
	s := new(secretEntry)
	var adopted bool
	if !r.NoSecretID {
		if adopted, err = r.adoptSecret(ctx, rq, id); err != nil {
			return nil, err
		}
		if s, err = authenticate(rq, r, id); err != nil {
			return nil, err
		}
	}
	if !engine.AddressAllowed(r.SecretCIDRs, rq.Client.Address) {
		return nil, addressError(rq, "role")
	}
	rs, err := r.loginResponse(s, generated && !r.NoSecretID)
	if err == nil && adopted {
		err = r.admitSecret(ctx, rq, s)
	}
	if err == nil {
		err = r.consumeUse(ctx, rq, s)
	}
	if err != nil {
		return nil, err
	}
	return rs, nil
}

// Recognize implements engine.Recognizer.
func (method) Recognize(rq *engine.Request) string {
	id, secret := strings.TrimSpace(rq.Text("role_id")), rq.Text("secret_id")
	if len(id) > lockout.MaxAlias || !looksGenerated(secret) {
		return ""
	}
	r, err := findByRoleID(rq, id)
	if err != nil {
		return ""
	}
	if s, _ := r.loadSecret(rq, r.hashSecret(secret)); s == nil { // the login reports an error
		return ""
	}
	return r.name
}

// ResolveRole implements engine.RoleResolver.
func (method) ResolveRole(rq *engine.Request) string {
	id := strings.TrimSpace(rq.Text("role_id"))
	if len(id) > lockout.MaxAlias {
		return ""
	}
	r, err := findByRoleID(rq, id)
	if err != nil || r == dummyRole {
		return ""
	}
	return r.name
}

// loginResponse builds the login. Token CIDRs of the secret ID override those of the role.
func (r *role) loginResponse(s *secretEntry, generated bool) (*engine.Response, error) {
	params := r.TokenParams
	if len(s.TokenCIDRs) > 0 {
		var err error
		if params.BoundCIDRs, err = engine.ParseCIDRs(s.TokenCIDRs); err != nil {
			return nil, err
		}
	}
	meta := maps.Clone(s.Metadata)
	if meta == nil {
		meta = map[string]string{}
	}
	meta["role_name"] = r.name
	return &engine.Response{Login: &engine.Login{
		TokenParams: params, Alias: r.ID, Unguessable: generated, Metadata: meta, AliasData: meta, Data: r.name,
		Origin: s.origin(),
	}}, nil
}

// findByRoleID loads the role with the given role ID. It returns dummyRole if there is none.
func findByRoleID(rq *engine.Request, id string) (*role, error) {
	name, ok := rq.Storage.Find(roleIDKey(id))
	if !ok {
		name = []byte(dummyRole.name)
	}
	r, err := loadRole(rq.Storage, string(name))
	if err == nil && r == nil {
		r = dummyRole
	}
	return r, err
}

// authenticate validates the secret ID of the request.
func authenticate(rq *engine.Request, r *role, id string) (*secretEntry, error) {
	text := strings.TrimSpace(rq.Text("secret_id"))
	if text == "" { // the same error for dummyRole
		return nil, engine.Invalid("missing secret_id")
	}
	s, err := r.loadSecret(rq, r.hashSecret(text))
	switch {
	case err != nil:
		return nil, err
	case s == nil && rq.Locked(id):
		return nil, engine.ErrForbidden
	case s == nil && looksGenerated(text):
		return nil, &engine.Denied{Alias: id, Text: invalidCredentials, Uncounted: true}
	case s == nil:
		return nil, &engine.Denied{Alias: id, Text: invalidCredentials}
	case !engine.CIDRsWithin(s.CIDRs, r.SecretCIDRs):
		return nil, notSubsetError(s.CIDRs, r.SecretCIDRs)
	case !engine.CIDRsWithin(s.TokenCIDRs, r.BoundCIDRs):
		return nil, notSubsetError(s.TokenCIDRs, r.BoundCIDRs)
	case !engine.AddressAllowed(s.CIDRs, rq.Client.Address):
		return nil, addressError(rq, "secret ID")
	}
	return s, rq.CheckDeadline(s.Created, s.Deadline)
}

// consumeUse decrements the uses of a limited secret ID, and deletes it after the last one.
func (r *role) consumeUse(ctx context.Context, rq *engine.Request, s *secretEntry) error {
	if s.Uses == 0 {
		return nil
	}
	sum := r.hashSecret(rq.Text("secret_id"))
	switch s.Uses {
	case s.Unmoved:
		return r.moveUses(ctx, rq, sum, s)
	case 1:
		r.deleteSecret(rq, sum, s)
		return nil
	}
	s.Uses--
	s.Updated = rq.Now
	return rq.Storage.Save(r.secretKey(sum), s)
}

// generatedID matches the format of the secret IDs that Grove generates.
var generatedID = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// looksGenerated reports whether text has the format of a generated secret ID. Such IDs cannot be
// guessed, so failed logins with them do not count toward lockout. They come from clients with a
// used-up secret ID, which would otherwise lock out all other clients of the role.
func looksGenerated(text string) bool { return generatedID.MatchString(strings.TrimSpace(text)) }

// addressError reports that the client's address is outside the CIDRs of a role or secret ID. The
// failed login consumes no use.
func addressError(rq *engine.Request, owner string) error {
	host, _, err := net.SplitHostPort(rq.Client.Address)
	if err != nil {
		host = rq.Client.Address
	}
	return engine.Invalid("source address %q unauthorized by CIDR restrictions on the %s", host, owner)
}

// Renew implements engine.Method. The role must still exist, and its current TTLs apply.
func (method) Renew(_ context.Context, rq *engine.Request, rec *token.Record) (engine.RenewalTTLs, error) {
	r, err := loadRole(rq.Storage, rec.Login.Data)
	if r == nil {
		return engine.RenewalTTLs{}, cmp.Or(err, engine.Invalid("role %q does not exist during renewal", rec.Login.Data))
	}
	return r.RenewalTTLs(), nil
}

// StoredTTLs returns the TTLs that a renewal would have, without asking another system.
func (m method) StoredTTLs(ctx context.Context, rq *engine.Request, rec *token.Record) (engine.RenewalTTLs, error) {
	return m.Renew(ctx, rq, rec)
}
