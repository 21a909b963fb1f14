// Package userpass implements Vault's login method for user names and passwords.
//
// Each user is stored at "user/NAME" with a bcrypt hash of the password. Names are lower case.
// During a migration, "deleted/NAME" marks a user that was deleted.
package userpass

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/crypto/bcrypt"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/internal/folder"
	"github.com/tokengrove/grove/fsm/token"
)

// method implements engine.Method.
type method struct {
	cost int // of new password hashes
}

// New returns the userpass login method.
func New() engine.Method { return NewWithCost(bcrypt.DefaultCost) }

// NewWithCost is New with another cost of bcrypt. Tests that log in often use the lowest one.
func NewWithCost(cost int) engine.Method { return &method{cost: cost} }

// dummyHash returns the hash that the password of an unknown user is compared with. Its salt and its
// digest are zero, because only the cost determines how long the comparison takes.
func (m *method) dummyHash() []byte {
	const saltAndDigestLength = 22 + 31
	return fmt.Appendf(nil, "$2a$%02d$%s", m.cost, strings.Repeat(".", saltAndDigestLength))
}

// user is the stored form of a user.
type user struct {
	engine.TokenParams
	Deprecated engine.DeprecatedParams `json:"old,omitzero"`
	Hash       []byte                  `json:"hash"` // empty until the password of the old server is adopted
	// Readmitted is when an operator last asked for the old password of this existing user.
	Readmitted token.Instant `json:"readmitted,omitempty"`
	// Created tells a user from a deleted one of the same name. It is 0 for the users of earlier releases.
	Created token.Instant `json:"created,omitempty"`
}

var (
	passwordFields = userSchema.Kinds().Only("password", "password_hash")
	policyFields   = userSchema.Kinds().Only("policies", "token_policies")
)

// Paths implements engine.Method.
func (m *method) Paths() []engine.Path {
	return []engine.Path{
		{
			Pattern: "login/{username}", Name: engine.LowerCase, Login: true,
			Fields: engine.Fields{"password": engine.Text}, Ops: ops{engine.Write: m.login},
		},
		{Pattern: "users", Ops: ops{engine.List: folder.List("user/")}},
		{
			Pattern: "users/{username}", Name: engine.LowerCase, Alias: userName, Schema: userSchema,
			Exists: userExists,
			Ops:    ops{engine.Read: readUser, engine.Write: m.writeUser, engine.Delete: deleteUser},
		},
		{
			Pattern: "users/{username}/password", Name: engine.LowerCase, Alias: userName,
			Fields: passwordFields, Ops: ops{engine.Write: m.changePassword},
		},
		{
			Pattern: "users/{username}/policies", Name: engine.LowerCase, Alias: userName,
			Fields: policyFields, Ops: ops{engine.Write: changePolicies},
		},
	}
}

type ops = map[engine.Operation]engine.Handler

func userName(rq *engine.Request) string { return strings.ToLower(rq.Text("username")) }

// loadUser returns the named user, or nil if it does not exist.
func loadUser(rq *engine.Request, name string) (*user, error) {
	return engine.LoadOrNil(rq.Storage, "user/"+name, new(user))
}

func userExists(rq *engine.Request) bool {
	_, ok := rq.Storage.Find("user/" + userName(rq))
	return ok
}

func readUser(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	u, err := loadUser(rq, userName(rq))
	if u == nil {
		return nil, cmp.Or(err, engine.ErrNotFound)
	}
	data := map[string]any{}
	u.Show(data)
	u.Deprecated.Show(data)
	return &engine.Response{Data: data}, nil
}

func deleteUser(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	if rq.Adoption() != engine.NeverAdopted && userExists(rq) {
		rq.Storage.Put(deletionKey(userName(rq)), []byte{1})
	}
	rq.Storage.Delete("user/" + userName(rq))
	return nil, nil
}

// writeUser creates or updates a user.
func (m *method) writeUser(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	u, err := loadUser(rq, userName(rq))
	if err != nil {
		return nil, err
	}
	given, adopts := rq.Text("password") != "" || rq.Text("password_hash") != "", rq.Boolean(adoptField)
	switch {
	case given && adopts:
		return nil, engine.Invalid("%q cannot be supplied together with a password", adoptField)
	case u == nil && !given && !adopts:
		return nil, errNoPassword
	case u == nil:
		u = &user{Created: rq.Now}
	case adopts:
		u.Hash, u.Readmitted = nil, rq.Now
		rq.Storage.Delete(deletionKey(userName(rq)))
	}
	if err := u.Update(rq.Values); err != nil {
		return nil, err
	}
	if err := u.Deprecated.Update(rq.Values, &u.TokenParams); err != nil {
		return nil, err
	}
	if given {
		if u.Hash, err = m.passwordHash(ctx, rq); err != nil {
			return nil, err
		}
	}
	return nil, rq.Storage.Save("user/"+userName(rq), u)
}

// requireUser loads the user named in the request path and fails if it does not exist.
func requireUser(rq *engine.Request) (*user, error) {
	u, err := loadUser(rq, userName(rq))
	if err == nil && u == nil {
		err = engine.Invalid("username does not exist")
	}
	return u, err
}

func (m *method) changePassword(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	u, err := requireUser(rq)
	if err != nil {
		return nil, err
	}
	if u.Hash, err = m.passwordHash(ctx, rq); err != nil {
		return nil, err
	}
	return nil, rq.Storage.Save("user/"+userName(rq), u)
}

func changePolicies(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	u, err := requireUser(rq)
	if err != nil {
		return nil, err
	}
	if rq.Has("token_policies") {
		u.Policies = engine.ParsePolicies(rq.Strings("token_policies"))
	}
	if err := u.Deprecated.Update(rq.Values, &u.TokenParams); err != nil {
		return nil, err
	}
	return nil, rq.Storage.Save("user/"+userName(rq), u)
}

var errNoPassword = engine.Invalid(`"password" or "password_hash" must be supplied`)

// passwordHash hashes the request's password, or returns its validated password_hash.
func (m *method) passwordHash(ctx context.Context, rq *engine.Request) ([]byte, error) {
	password, given := rq.Text("password"), rq.Text("password_hash")
	switch {
	case password == "" && given == "":
		return nil, errNoPassword
	case password != "" && given != "":
		return nil, engine.Invalid(`"password" and "password_hash" cannot be supplied together`)
	case given != "":
		return parseHash(given)
	case len(password) > maxPassword:
		return nil, engine.Invalid("a password has at most %d bytes, this one has %d", maxPassword, len(password))
	}
	done, err := acquireHashSlot(ctx, rq)
	if err != nil {
		return nil, err
	}
	defer done()
	return bcrypt.GenerateFromPassword([]byte(password), m.cost)
}

// parseHash accepts a bcrypt hash, optionally in base64. It limits the cost, because login attempts
// against a very slow hash would tie up the node.
func parseHash(text string) ([]byte, error) {
	h := []byte(text)
	if !strings.HasPrefix(text, "$2") {
		if b, err := base64.StdEncoding.DecodeString(text); err == nil {
			h = b
		}
	}
	switch cost, err := bcrypt.Cost(h); {
	case err != nil:
		return nil, engine.Invalid("password_hash is not a bcrypt hash: %v", err)
	case cost > maxCost:
		return nil, engine.Invalid("password_hash has a cost of %d, at most %d is allowed", cost, maxCost)
	}
	return h, nil
}

// Bounds of bcrypt hashes.
const (
	maxCost     = 14
	maxPassword = 72 // bytes
)

// acquireHashSlot waits for permission to run bcrypt, which occupies a CPU for about 50 ms. The
// caller must call done afterwards.
func acquireHashSlot(ctx context.Context, rq *engine.Request) (done func(), err error) {
	done, err = rq.AwaitCPU(ctx, engine.ShortWork)
	if err != nil {
		return nil, engine.Unreachable("too many concurrent password checks: try again")
	}
	return done, nil
}

const invalidCredentials = "invalid username or password"

// login checks a password. An unknown user gets the same response as a wrong password, after the
// same amount of work.
func (m *method) login(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	name, password := userName(rq), rq.Text("password")
	if password == "" {
		return nil, engine.Invalid("invalid credentials")
	}
	if rq.Locked(name) {
		return nil, engine.ErrForbidden
	}
	u, err := loadUser(rq, name)
	if err != nil {
		return nil, err
	}
	var unchecked bool
	if u != nil && len(u.Hash) == 0 {
		err := m.adoptPassword(ctx, rq, name, u)
		if unchecked = errors.Is(err, engine.ErrNotAsked); err != nil && !unchecked {
			return nil, err
		}
	}
	hash := m.dummyHash()
	if u != nil && len(u.Hash) > 0 {
		hash = u.Hash
	}
	done, err := acquireHashSlot(ctx, rq)
	if err != nil {
		return nil, err
	}
	err = bcrypt.CompareHashAndPassword(hash, []byte(password))
	done()
	switch {
	case u == nil || len(u.Hash) == 0 || err != nil:
		return nil, &engine.Denied{Alias: name, Text: invalidCredentials, Uncounted: unchecked}
	case !engine.AddressAllowed(u.BoundCIDRs, rq.Client.Address):
		return nil, engine.ErrForbidden
	}
	return &engine.Response{Login: &engine.Login{
		TokenParams: u.TokenParams, Alias: name, DisplayName: name, Metadata: map[string]string{"username": name},
		Data: name, Account: "userpass " + rq.Mount.UUID + " " + name,
	}}, nil
}

// Renew implements engine.Method. The user must still exist and have the same policies.
func (m *method) Renew(_ context.Context, rq *engine.Request, rec *token.Record) (engine.RenewalTTLs, error) {
	u, err := loadUser(rq, rec.Login.Data)
	switch {
	case err != nil:
		return engine.RenewalTTLs{}, err
	case u == nil:
		return engine.RenewalTTLs{}, engine.Invalid("user %q no longer exists, not renewing", rec.Login.Data)
	case !engine.SamePolicies(u.Policies, rec.Policies):
		return engine.RenewalTTLs{}, engine.Invalid("policies have changed, not renewing")
	}
	return u.RenewalTTLs(), nil
}

// StoredTTLs returns the TTLs that a renewal would have, without asking another system.
func (m *method) StoredTTLs(ctx context.Context, rq *engine.Request, rec *token.Record) (engine.RenewalTTLs, error) {
	return m.Renew(ctx, rq, rec)
}
