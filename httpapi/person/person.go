// Package person adds a person: an entity, its account at a login method, its groups, and the secret
// for its authenticator app. The command line and the web interface share it.
//
// Contract: the package is a client of the API, so the caller needs the right to each step. Add checks
// all names before its first write, and skips the steps that are done, so a repeat completes an
// interrupted run. It never replaces a password or a secret. The account comes last: nobody can log in
// as the person before the groups and the second factor are in place.
package person

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Refusal is an error in a Request. Nothing was changed.
type Refusal string

// Error implements error.
func (r Refusal) Error() string { return string(r) }

func refuse(format string, args ...any) error { return Refusal(fmt.Sprintf(format, args...)) }

// Request describes a person.
type Request struct {
	Name    string // of the entity
	Account string // the name at the login method; default: Name
	Method  string // the path of the login method; default: userpass
	// Password is that of a new userpass account. By default, it is generated.
	Password  string
	Groups    []string // names of internal groups
	Passcodes string   // the name or ID of an MFA method; "": no enrollment
	// Command returns the start of a command line for a hint. By default, it puts "grove" before the name.
	Command func(name string) string
}

// Result tells what Add has done. After an error, it has the steps before that error.
type Result struct {
	EntityID string `json:"entity_id" yaml:"entity_id"`
	Name     string `json:"name"`
	Account  string `json:"account"`
	Method   string `json:"method"`
	// Password is set if Add has generated it, and URL if it has generated the secret for an
	// authenticator app. Neither can be read again.
	Password string `json:"password,omitempty" yaml:",omitempty"`
	URL      string `json:"url,omitempty" yaml:",omitempty"`
	// Notes describe what existed already, and what keeps the login from working as requested.
	Notes []string `json:"notes,omitempty" yaml:",omitempty"`
}

type entity struct {
	ID, Name  string
	Disabled  bool
	LastLogin *time.Time `json:"last_login_time"`
	Groups    []string   `json:"group_ids"`
	Merged    []string   `json:"merged_entity_ids"`
}

type group struct {
	ID, Name, Type string
	Members
}

// addition is one run of Add.
type addition struct {
	Request
	api    API
	result Result

	accessor     string // of the login method
	methodType   string
	listed       bool   // the sign-in page offers the login method
	existed      bool   // the person could log in before this run
	accountPath  string // "" if the login method stores no accounts
	needsAccount bool
	entity       entity // zero until it exists
	mfaMethod    string // ID
}

// Add adds a person, or completes an earlier run.
func Add(api API, r Request) (Result, error) {
	if r.Command == nil {
		r.Command = func(name string) string { return "grove " + name }
	}
	a := &addition{Request: r, api: api}
	for _, step := range []func() error{
		a.checkNames, a.findMethod, a.findAccount, a.findEntity, a.checkGroups, a.findMFAMethod,
		a.createEntity, a.enroll, a.joinGroups, a.reviewPasscodes, a.createAccount,
	} {
		if err := step(); err != nil {
			return a.result, err
		}
	}
	return a.result, nil
}

func (a *addition) note(format string, args ...any) {
	a.result.Notes = append(a.result.Notes, fmt.Sprintf(format, args...))
}

func (a *addition) checkNames() error {
	if a.Name = strings.TrimSpace(a.Name); a.Name == "" {
		return refuse("the name of the person is empty")
	}
	a.Account = cmp.Or(strings.TrimSpace(a.Account), a.Name)
	a.Method = strings.TrimPrefix(strings.Trim(cmp.Or(a.Method, "userpass"), "/"), "auth/")
	return nil
}

// userName matches the names that userpass accepts. They are safe in a path.
var userName = regexp.MustCompile(`^\w([\w.-]*\w)?$`)

// maxPassword is the limit of bcrypt, in bytes.
const maxPassword = 72

func (a *addition) findMethod() error {
	var methods map[string]struct {
		Type, Accessor string
		Config         struct {
			Visibility string `json:"listing_visibility"`
		}
	}
	if err := a.api(http.MethodGet, "sys/auth", nil, &methods); err != nil {
		return err
	}
	m, ok := methods[a.Method+"/"]
	a.accessor, a.methodType, a.listed = m.Accessor, m.Type, m.Config.Visibility == "unauth"
	switch {
	case !ok:
		return refuse("no login method has the path %q: enable it first", a.Method)
	case m.Type == "token" || m.Type == "approle":
		return refuse("the login method %q has the type %s, at which no person has an account: "+
			"choose one such as userpass, ldap or oidc", a.Method, m.Type)
	case m.Type != "userpass" && a.Password != "":
		return refuse("the login method %q has the type %s, which stores no passwords", a.Method, m.Type)
	case m.Type != "userpass":
		return nil
	case !userName.MatchString(a.Account):
		return refuse("%q cannot be the name of an account: give the account a name of its own, with ASCII letters, "+
			"digits and underscores, and with dots or dashes between them", a.Account)
	case len(a.Password) > maxPassword:
		return refuse("the password has more than %d bytes", maxPassword)
	}
	a.Account = strings.ToLower(a.Account)
	a.accountPath = "auth/" + a.Method + "/users/" + a.Account
	return nil
}

func (a *addition) findAccount() error {
	if a.accountPath == "" {
		return nil
	}
	err := a.api(http.MethodGet, a.accountPath, nil, nil)
	if a.needsAccount = errors.Is(err, ErrNotFound); a.needsAccount {
		return nil
	}
	return err
}

// generatedName matches the name of an entity that nobody has named.
var generatedName = regexp.MustCompile(`^entity_[0-9a-f]{8}`)

// findEntity accepts only the entity of the account. An entity that merely has the same name, or whose
// account was deleted, may be that of another person, whose rights and secrets the new one would get.
func (a *addition) findEntity() error {
	var named entity
	if err := a.api(http.MethodPost, "identity/lookup/entity", map[string]any{"name": a.Name}, &named); err != nil {
		return err
	}
	alias := map[string]any{"alias_name": a.Account, "alias_mount_accessor": a.accessor}
	if err := a.api(http.MethodPost, "identity/lookup/entity", alias, &a.entity); err != nil {
		return err
	}
	hasAccount := a.accountPath != "" && !a.needsAccount
	// An interrupted run leaves an entity that it has not named yet.
	unfinished := generatedName.MatchString(a.entity.Name) && a.entity.LastLogin == nil && !hasAccount
	a.existed = named.ID != "" && !a.needsAccount
	switch e := a.entity; {
	case named.ID != "" && named.ID != e.ID:
		return refuse("the entity %q exists, and does not have the account %s:%s: choose another name, or "+
			"add that account as its alias first if it is the same person", named.Name, a.Method, a.Account)
	case e.ID == "" && hasAccount:
		return refuse("the account %s:%s exists, and its holder would get the new rights: choose another account, or "+
			"create the entity %q with that alias first if it is the same person", a.Method, a.Account, a.Name)
	case e.ID == "":
	case named.ID == "" && !unfinished:
		return refuse("the account %s:%s belongs to the entity %q: choose another account, or rename that entity "+
			"first if it is the same person", a.Method, a.Account, e.Name)
	case e.Disabled:
		return refuse("the entity %q is disabled: choose another name and account, or enable it first if it is "+
			"the same person", e.Name)
	case a.needsAccount && e.LastLogin != nil:
		return refuse("the entity %q has logged in before, but its account %s:%s is gone: choose another name and "+
			"account, or create that account first if it is the same person", e.Name, a.Method, a.Account)
	}
	return nil
}

func (a *addition) readGroup(name string) (g group, err error) {
	if name == "" {
		return g, refuse("the name of a group is empty")
	}
	switch err := a.api(http.MethodPost, "identity/lookup/group", map[string]any{"name": name}, &g); {
	case err != nil:
		return g, err
	case g.ID == "":
		return g, refuse("no group is named %q: create it first", name)
	case g.Type == "external":
		return g, refuse("the group %q is external: its login method decides about its members", g.Name)
	}
	return g, nil
}

// checkGroups keeps a person from getting the groups that are meant for a namesake. Until the first login,
// a request with exactly the same name continues the setup.
func (a *addition) checkGroups() error {
	for _, name := range a.Groups {
		switch g, err := a.readGroup(name); {
		case err != nil:
			return err
		case !a.existed || slices.Contains(g.MemberEntityIDs, a.entity.ID):
		case a.entity.LastLogin != nil || a.entity.Name != a.Name:
			return refuse("the person %q exists, and would get the group %q: choose another name and account, or "+
				"if it is the same person, first run: %[3]s %[2]q %[1]q",
				a.entity.Name, g.Name, a.Command("identity group add"))
		default:
			a.note("Warning: no new person was added. The existing %q has joined the group %q. If you meant "+
				"somebody else, remove that membership.", a.entity.Name, g.Name)
		}
	}
	return nil
}

// createEntity creates the entity together with its alias, by which a repeat recognizes it.
func (a *addition) createEntity() error {
	if a.entity.ID == "" {
		var alias struct {
			Entity string `json:"canonical_id"`
		}
		body := map[string]any{"name": a.Account, "mount_accessor": a.accessor}
		if err := a.api(http.MethodPost, "identity/entity-alias", body, &alias); err != nil {
			return err
		}
		if a.entity.ID = alias.Entity; alias.Entity == "" {
			return refuse("another request has just added the account %s:%s", a.Method, a.Account)
		}
	}
	if !strings.EqualFold(a.entity.Name, a.Name) {
		body := map[string]any{"name": a.Name}
		if err := a.api(http.MethodPost, "identity/entity/id/"+a.entity.ID, body, nil); err != nil {
			return err
		}
		a.entity.Name = a.Name
	}
	a.result = Result{EntityID: a.entity.ID, Name: a.entity.Name, Account: a.Account, Method: a.Method, Notes: a.result.Notes}
	return nil
}

func (a *addition) joinGroups() error {
	for _, name := range a.Groups {
		g, err := a.readGroup(name)
		if err != nil {
			return err
		}
		change := MemberChange{Group: g.ID, IDs: []string{a.entity.ID}}
		if _, _, err := change.Apply(a.api, func() (m Members, err error) {
			err = a.api(http.MethodPost, "identity/lookup/group", map[string]any{"id": g.ID}, &m)
			return m, err
		}); err != nil {
			return err
		}
	}
	return nil
}

func (a *addition) createAccount() error {
	if !a.needsAccount {
		if a.accountPath != "" {
			a.note("The account exists already, and keeps its password. If that is lost, set a new one at %s.",
				a.accountPath+"/password")
		}
		return nil
	}
	password := cmp.Or(a.Password, rand.Text())
	if err := a.api(http.MethodPost, a.accountPath, map[string]any{"password": password}, nil); err != nil {
		return err
	}
	if !a.listed {
		a.note("The sign-in page of the web interface does not offer this login method. To change that, run: "+
			"%s -listing-visibility=unauth %s", a.Command("auth tune"), a.Method)
	}
	if a.Password == "" {
		a.result.Password = password
	}
	return nil
}
