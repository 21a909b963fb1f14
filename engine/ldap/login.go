package ldap

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/go-ldap/ldap/v3"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
)

// member is a user found in the directory.
type member struct {
	dn, alias string
	groups    []string
	// entry is the DN that the directory has returned, or "". Only it identifies the user, because a
	// directory accepts binds with several names.
	entry string
}

// dummyDN is the bind name for unknown users, so that their logins cause the same LDAP operations
// as a wrong password.
const dummyDN = "cn=no-such-user"

// bindFailed is the error text for all invalid credentials.
const bindFailed = "ldap operation failed: failed to bind as user"

func (m *method) login(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	c, err := loadConfig(rq.Storage)
	switch {
	case c == nil:
		return nil, cmp.Or(err, engine.Invalid("auth method not configured"))
	case !engine.AddressAllowed(c.BoundCIDRs, rq.Client.Address):
		return nil, engine.ErrForbidden
	}
	name, password := rq.Text("username"), rq.Text("password")
	lockoutName := foldName(name[:min(len(name), maxName)])
	switch {
	// Some servers cut the password at a NUL byte, and accept a bind with an empty password.
	case password == "" || strings.Contains(password, "\x00"):
		return nil, engine.Invalid("password cannot be of zero length when passwordless binds are being denied")
	case lockoutName == "" || len(name) > maxName:
		return nil, &engine.Denied{Text: bindFailed}
	case rq.Locked(lockoutName):
		return nil, engine.ErrForbidden
	}
	d, err := c.open(rq)
	if err != nil {
		return nil, err
	}
	if !d.searchesBeforeBind() && c.Users.UPNDomain == "" && c.Users.Base == "" {
		return nil, engine.Invalid("the configuration does not say how to find users: set userdn, upndomain, " +
			"discoverdn, or binddn and bindpass")
	}
	var user *member
	err = m.withFailover(ctx, d, func(s *session) (err error) {
		if rq.Locked(lockoutName) { // guesses that have waited at the gate could lock the account in the directory
			return engine.ErrForbidden
		}
		user, err = s.authenticate(name, password)
		return err
	})
	switch {
	case err != nil:
		return nil, err
	case user == nil:
		return nil, &engine.Denied{Alias: lockoutName, Text: bindFailed}
	}
	return d.loginResponse(rq, name, user)
}

// loginResponse builds the login of an authenticated user.
func (d *directory) loginResponse(rq *engine.Request, name string, user *member) (*engine.Response, error) {
	params := d.TokenParams
	var groups []string
	var err error
	if params.Policies, groups, err = d.resolvePolicies(rq.Storage, name, user.groups); err != nil {
		return nil, err
	}
	l := &engine.Login{
		TokenParams: params, Alias: d.aliasOf(name, user), AliasData: map[string]string{"name": name}, Groups: groups,
		CountedAs: foldName(name), DisplayName: name, Metadata: map[string]string{"username": name}, Data: name,
		NotRenewable: !d.canRenew(),
		InDirectory:  true, Account: user.account(),
	}
	if user.dn != "" { // the DN connects the aliases of one account when its entity is offboarded
		l.AliasData["dn"] = user.dn
	}
	rs := &engine.Response{Login: l}
	if len(user.groups) == 0 {
		rs.Warnings = append(rs.Warnings,
			fmt.Sprintf("no LDAP groups found in groupDN %q; only policies from locally-defined groups available",
				d.Groups.Base))
	}
	if l.NotRenewable {
		rs.Warnings = append(rs.Warnings, "this token cannot be renewed: "+notRenewableReason)
	}
	return rs, nil
}

// account returns the DN of the user's entry in one spelling, or "" if the directory has returned no entry.
func (u *member) account() string {
	dn, err := ldap.ParseDN(u.entry)
	if err != nil || len(dn.RDNs) == 0 {
		return ""
	}
	for _, rdn := range dn.RDNs {
		for _, a := range rdn.Attributes {
			a.Value = strings.ToLower(prepareName(a.Value))
		}
	}
	return "ldap " + dn.String()
}

// aliasOf returns the alias of the user who has logged in with name.
func (d *directory) aliasOf(name string, user *member) string {
	if d.Users.NameIsAlias {
		return d.normalize(prepareName(name))
	}
	return user.alias
}

// searchesBeforeBind reports whether a login searches for the user's DN before it checks the
// password.
func (d *directory) searchesBeforeBind() bool { return d.Users.Discover || d.hasAccount() }

// canRenew reports whether a lookup without the user's password finds the same user and groups as a
// login.
func (d *directory) canRenew() bool {
	return d.hasAccount() || d.Users.Discover && (d.Groups.Anonymous || d.Groups.Base == "")
}

const notRenewableReason = "without binddn and bindpass in its configuration, " +
	"this login method cannot look the user up again"

// authenticate returns the user with the given name and password, or nil if they are invalid.
func (s *session) authenticate(name, password string) (*member, error) {
	user, bindAs := (*member)(nil), s.bindName(name)
	if s.searchesBeforeBind() {
		var err error
		if user, err = s.findUser(name); err != nil {
			return nil, err
		}
		if bindAs = dummyDN; user != nil {
			bindAs = user.dn
		}
	}
	ok, err := s.bindUser(bindAs, password)
	if err != nil || !ok || s.searchesBeforeBind() && user == nil {
		return nil, err
	}
	if user == nil {
		if user, err = s.boundUser(name, bindAs); err != nil {
			return nil, err
		}
	}
	if err := s.bindAccount(); err != nil {
		return nil, err
	}
	return user, s.loadGroups(user, name)
}

// findUser searches for a user, with the search account or anonymously. It returns nil unless
// exactly one entry matches.
func (s *session) findUser(name string) (*member, error) {
	filter, err := s.userFilter(name)
	if err != nil {
		return nil, fmt.Errorf("parsing the stored userfilter: %w", err)
	}
	e, err := s.searchUnique(filter)
	if err != nil || e == nil {
		return nil, err
	}
	user := &member{dn: e.DN, alias: e.DN, entry: e.DN}
	if values := e.GetEqualFoldAttributeValues(s.Users.Attr); len(values) == 1 {
		user.alias = values[0]
	}
	return user, nil
}

// boundUser returns the user that the session is bound as. After a bind with a UPN it searches for
// the DN, because groups list their members by DN.
func (s *session) boundUser(name, boundAs string) (*member, error) {
	user := &member{dn: boundAs, alias: s.normalize(s.bindName(prepareName(name)))}
	if s.Users.UPNDomain == "" {
		user.entry = s.readDN(boundAs)
		return user, nil
	}
	user.dn = ""
	e, err := s.searchUnique("(" + upnAttr + "=" + ldap.EscapeFilter(name+"@"+s.Users.UPNDomain) + ")")
	if e != nil {
		user.dn, user.entry = e.DN, e.DN
	}
	return user, err
}

// loadGroups searches for the groups of a user and adds them to user.groups.
func (s *session) loadGroups(user *member, name string) error {
	if s.Groups.Base == "" || s.Groups.Filter == "" {
		return nil
	}
	if s.Groups.Anonymous {
		if err := s.next().UnauthenticatedBind(""); err != nil {
			return s.classifyError(err)
		}
	}
	filter, err := s.groupFilter(user.dn, name)
	if err != nil {
		return fmt.Errorf("parsing the stored groupfilter: %w", err)
	}
	found, err := s.search(s.Groups.Base, filter, s.Groups.Attr, 0)
	if err != nil {
		return err
	}
	for _, e := range found {
		user.groups = append(user.groups, groupNames(e, s.Groups.Attr)...)
	}
	return nil
}

// Renew implements engine.Method: the user is looked up again, and must still have the same
// policies.
func (m *method) Renew(ctx context.Context, rq *engine.Request, rec *token.Record) (engine.RenewalTTLs, error) {
	c, err := loadConfig(rq.Storage)
	if c == nil {
		return engine.RenewalTTLs{}, cmp.Or(err, engine.Invalid("auth method not configured"))
	}
	d, err := c.open(rq)
	switch {
	case err != nil:
		return engine.RenewalTTLs{}, err
	case !d.canRenew():
		return engine.RenewalTTLs{}, engine.Invalid("not renewing: %s", notRenewableReason)
	}
	name := rec.Login.Data
	var user *member
	err = m.withFailover(ctx, d, func(s *session) (err error) {
		if user, err = s.findUser(name); err == nil && user != nil {
			err = s.loadGroups(user, name)
		}
		return err
	})
	switch {
	case err != nil:
		return engine.RenewalTTLs{}, err
	case user == nil:
		return engine.RenewalTTLs{}, engine.Invalid("user %q is no longer in the directory, not renewing", name)
	}
	policies, groups, err := c.resolvePolicies(rq.Storage, name, user.groups)
	switch {
	case err != nil:
		return engine.RenewalTTLs{}, err
	case !engine.SamePolicies(policies, rec.Policies):
		return engine.RenewalTTLs{}, engine.Invalid("policies have changed, not renewing")
	}
	ttls := c.RenewalTTLs()
	ttls.User = &engine.DirectoryUser{Alias: d.aliasOf(name, user), Groups: groups}
	return ttls, nil
}

// AliasOf implements engine.Directory.
func (m *method) AliasOf(ctx context.Context, rq *engine.Request, name string) (alias string, _ error) {
	c, err := loadConfig(rq.Storage)
	if c == nil || len(name) > maxName {
		return "", err
	}
	d, err := c.open(rq)
	if err != nil || !d.searchesBeforeBind() {
		return "", err
	}
	err = m.withFailover(ctx, d, func(s *session) error {
		user, err := s.findUser(name)
		if user != nil {
			alias = d.aliasOf(name, user)
		}
		return err
	})
	return alias, err
}

// StoredTTLs returns the TTLs that a renewal would have, without asking another system.
func (*method) StoredTTLs(_ context.Context, rq *engine.Request, _ *token.Record) (engine.RenewalTTLs, error) {
	c, err := loadConfig(rq.Storage)
	if c == nil {
		return engine.RenewalTTLs{}, cmp.Or(err, engine.ErrNotFound)
	}
	return c.RenewalTTLs(), nil
}
