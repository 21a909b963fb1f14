package cli

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi/person"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

// The paths below which aliases lie by their ID.
const (
	entityAliasPath = "identity/entity-alias/id/"
	groupAliasPath  = "identity/group-alias/id/"
)

func newIdentity(env *process.Env) *cobra.Command {
	c := group("identity", "Manage the users and groups that own tokens",
		group("entity", "List, read, create, change and delete entities",
			newEntityList(env),
			newIdentityRead(env, entityKind),
			newIdentityCreate(env, entityKind),
			newIdentityUpdate(env, entityKind),
			newIdentityDelete(env, entityKind)),
		group("alias", "List, add and remove the accounts of an entity",
			newAliasList(env),
			newAliasAdd(env),
			newAliasCreate(env),
			newAliasRemove(env)),
		group("group", "Manage groups and their members",
			newGroupList(env),
			newIdentityRead(env, groupKind),
			newIdentityCreate(env, groupKind),
			newIdentityUpdate(env, groupKind),
			newIdentityDelete(env, groupKind),
			newGroupAdd(env),
			newGroupRemove(env),
			newGroupLink(env),
			newGroupUnlink(env)),
		newIdentityAddTeam(env),
		newIdentityAddPerson(env),
		newIdentityLookup(env),
		newIdentityMerge(env),
		newIdentityDisable(env),
		newIdentityEnable(env),
		newIdentityShow(env),
		newIdentityOffboard(env),
		newIdentityPrune(env))
	c.Long = "An entity is one user or machine, with an alias for its account at each login method. " +
		"An argument ENTITY or GROUP is a name, an ID, or METHOD:NAME for an alias, such as ldap:amy. " +
		"METHOD is the path or the accessor of a login method."
	return c
}

// identityKind is "entity" or "group", as in the paths of the API.
type identityKind string

const (
	entityKind identityKind = "entity"
	groupKind  identityKind = "group"
)

func (k identityKind) path(id string) string { return "identity/" + string(k) + "/id/" + id }
func (k identityKind) argument() string      { return strings.ToUpper(string(k)) }

// identityObject holds the fields of an entity or a group that commands act on.
type identityObject struct {
	ID, Name, Type string
	Metadata       map[string]string
	Aliases        []identityAlias // of an entity
	Alias          identityAlias   // of an external group
	person.Members

	response *client.Response
}

type identityAlias struct {
	ID, Name      string
	MountAccessor string `json:"mount_accessor"`
	MountPath     string `json:"mount_path"`
}

var identityIDPattern = lazyregexp.New(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// lookUpIdentity returns the object that the criteria select, or nil. Names travel in the body, so
// a name with slashes or dots cannot select another route.
func (s *session) lookUpIdentity(kind identityKind, criteria map[string]any) (*identityObject, error) {
	if s.reportsMisses {
		criteria["for_change"] = true
	}
	a, err := s.query("looking up the "+string(kind), http.MethodPut, "identity/lookup/"+string(kind), criteria)
	if err != nil || a.Data() == nil {
		return nil, err
	}
	o := &identityObject{response: a}
	return o, a.DecodeData(o)
}

// query sends a request that prepares the command's own one, without its idempotency key and
// response wrapping.
func (s *session) query(action, method, path string, body map[string]any) (*client.Response, error) {
	preparing := *s
	preparing.client = s.client.ForPreparation()
	return preparing.do(request{action: action, method: method, path: path, body: body})
}

// lookUpAlias returns the object that has an alias, or nil, and the accessor of the login method.
func (s *session) lookUpAlias(kind identityKind, method, name string) (o *identityObject, accessor string, err error) {
	if name == "" {
		return nil, "", errors.New("the name of the alias is empty")
	}
	if accessor, err = s.methodAccessor(method); err != nil {
		return nil, "", err
	}
	o, err = s.lookUpIdentity(kind, map[string]any{"alias_name": name, "alias_mount_accessor": accessor})
	return o, accessor, err
}

// missingIdentityError says that all lookups were answered, and have found nothing.
type missingIdentityError struct{ error }

func (e missingIdentityError) Unwrap() error { return e.error }

// findIdentity resolves an argument as an ID, a name, or METHOD:NAME, in this order.
func (s *session) findIdentity(kind identityKind, arg string) (o *identityObject, err error) {
	if arg == "" {
		return nil, fmt.Errorf("the argument %s is empty", kind.argument())
	}
	if identityIDPattern.MatchString(arg) {
		o, err = s.lookUpIdentity(kind, map[string]any{"id": arg})
	}
	if o == nil && err == nil {
		o, err = s.lookUpIdentity(kind, map[string]any{"name": arg})
	}
	if method, name, isAlias := strings.Cut(arg, ":"); o == nil && err == nil && isAlias {
		o, _, err = s.lookUpAlias(kind, method, name)
	}
	if o == nil && err == nil {
		return nil, missingIdentityError{process.Exit(2,
			fmt.Errorf("no %s has the name, ID or alias %q: try %s -search=TEXT"+orAsk, kind, arg,
				s.command(fmt.Sprintf("identity %s list", kind))))}
	}
	return o, err
}

// findToChange is findIdentity for a command that changes the object.
func (s *session) findToChange(kind identityKind, arg string) (*identityObject, error) {
	o, err := s.findIdentity(kind, arg)
	if _, missing := errors.AsType[missingIdentityError](err); missing {
		s.reportMiss(kind, arg)
	}
	return o, err
}

// findIDToChange is findIdentityID for a command that changes the object.
func (s *session) findIDToChange(kind identityKind, arg string) (string, error) {
	id, err := s.findIdentityID(kind, arg)
	if _, missing := errors.AsType[missingIdentityError](err); missing {
		s.reportMiss(kind, arg)
	}
	return id, err
}

// reportMiss tells the server that a change has not found its object, in case an undo brings that back. The
// command fails anyway. Only this second lookup has the field, which a policy may forbid.
func (s *session) reportMiss(kind identityKind, arg string) {
	if !s.client.PrintsOnly() {
		reporting := *s
		reporting.reportsMisses = true
		_, _ = reporting.findIdentity(kind, arg)
	}
}

// findIdentityID is findIdentity for a command that needs only the ID. It does not look up an ID,
// so the caller needs no permission for that, and tokens can have it without a stored entity.
func (s *session) findIdentityID(kind identityKind, arg string) (string, error) {
	if identityIDPattern.MatchString(arg) {
		return arg, nil
	}
	o, err := s.findIdentity(kind, arg)
	if err != nil {
		return "", err
	}
	return o.ID, nil
}

var methodAccessorPattern = lazyregexp.New(`^auth_\w+_[0-9a-f]{8}$`)

// methodAccessor returns the accessor of the login method with that path or accessor.
func (s *session) methodAccessor(method string) (string, error) {
	if methodAccessorPattern.MatchString(method) {
		return method, nil
	}
	a, err := s.query("listing login methods", http.MethodGet, "sys/auth", nil)
	if err != nil {
		return "", err
	}
	var methods map[string]struct{ Accessor string }
	if err := a.DecodeData(&methods); err != nil {
		return "", err
	}
	at := s.mountPath(method)
	for _, path := range []string{at, strings.TrimPrefix(at, "auth/")} {
		if m, ok := methods[path+"/"]; ok {
			return m.Accessor, nil
		}
	}
	return "", process.Exit(2, fmt.Errorf("no login method has the path %q: see %s", method, s.command("auth list")))
}

// printSuccess prints a message for people, and otherwise the response.
func (s *session) printSuccess(a *client.Response, format string, args ...any) error {
	if !s.print.ForHumans() {
		return s.print.Response(a)
	}
	return s.print.Lines(output.Line{Text: "Success! " + fmt.Sprintf(format, args...)})
}
