package mfaapi

import (
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
	"github.com/tokengrove/grove/httpapi/wire"
)

var enforcementFields = engine.Fields{
	"mfa_method_ids": engine.Strings, "auth_method_accessors": engine.Strings, "auth_method_types": engine.Strings,
	"identity_group_ids": engine.Strings, "identity_entity_ids": engine.Strings,
}

func enforcementData(rq *request.Context, e *mfa.Enforcement) object {
	return object{
		"id": e.ID, "name": e.Name, "namespace_id": rq.Namespace.ID, "namespace_path": rq.Namespace.Path,
		"mfa_method_ids":        e.Methods,
		"auth_method_accessors": wire.OrEmpty(e.MountAccessors), "auth_method_types": wire.OrEmpty(e.MountTypes),
		"identity_group_ids": wire.OrEmpty(e.Groups), "identity_entity_ids": wire.OrEmpty(e.Entities),
	}
}

func listEnforcements(rq *request.Context) (*wire.Response, error) {
	info := map[string]object{}
	for name, e := range rq.Scope().MFA().Enforcements {
		info[name] = enforcementData(rq, &e)
	}
	return listWithInfo(info)
}

func readEnforcement(rq *request.Context) (*wire.Response, error) {
	e, exists := rq.Scope().MFA().Enforcement(rq.Fields.Text("name"))
	if !exists {
		return nil, apierror.ErrNotFound
	}
	return respond(enforcementData(rq, &e)), nil
}

// writeEnforcement creates an enforcement, or replaces the given lists.
func writeEnforcement(rq *request.Context) (*wire.Response, error) {
	e, exists := rq.Scope().MFA().Enforcement(rq.Fields.Text("name"))
	if !exists {
		random := tokencrypto.Random{Source: rq.Node.Rand}
		if e.Name, e.ID = rq.Fields.Text("name"), random.UUID(); random.Err != nil {
			return nil, random.Err
		}
	}
	e.Methods = mfa.SortedSet(rq.Fields.Strings("mfa_method_ids"))
	if err := updateTargets(rq, &e); err != nil {
		rq.Undo().MissIdentities(targetIDs(rq)...)
		return nil, err
	}
	if err := e.Check(); err != nil {
		return nil, apierror.BadRequest("%v", err)
	}
	_, err := rq.Propose(&fsm.PutMFAEnforcement{Caller: rq.CommandCaller(), Enforcement: e})
	if err == nil && len(e.Groups) > 0 && rq.Node.SupportsVersion(fsm.ProofVersion) {
		rq.Advise("The groups of this enforcement grant their policies only to tokens whose login has shown one " +
			"of its passcodes: " +
			"their members may have to log in again")
	}
	return nil, err
}

// targetIDs returns the entities and groups that a request names.
func targetIDs(rq *request.Context) (ids []identity.ID) {
	for _, text := range slices.Concat(rq.Fields.Strings("identity_entity_ids"), rq.Fields.Strings("identity_group_ids")) {
		if id, ok := identity.ParseID(text); ok {
			ids = append(ids, id)
		}
	}
	return ids
}

// targetList is a list by which an enforcement selects logins.
type targetList struct {
	field  string
	values *[]string
	want   string // describes a valid value
	exists func(v fsm.ScopeView, value string) bool
}

func targetLists(rq *request.Context, e *mfa.Enforcement) []targetList {
	types := slices.Collect(maps.Keys(rq.Node.Engines.Methods))
	for _, p := range rq.Scope().PluginCatalog().All() {
		if p.Type == catalog.Auth {
			types = append(types, p.Name)
		}
	}
	slices.Sort(types)
	types = slices.Compact(types)
	return []targetList{
		{"auth_method_accessors", &e.MountAccessors, "the accessor of a login method other than token",
			func(v fsm.ScopeView, accessor string) bool {
				mt, ok := v.MountTable().ByAccessor(accessor)
				return ok && mt.Auth() && mt.Path != request.TokenMount
			}},
		{"auth_method_types", &e.MountTypes, "one of " + strings.Join(types, ", "),
			func(_ fsm.ScopeView, name string) bool {
				return slices.Contains(types, name)
			}},
		{"identity_group_ids", &e.Groups, "the ID of a group", func(v fsm.ScopeView, text string) bool {
			id, ok := identity.ParseID(text)
			return ok && id.String() == text && v.Identities().Group(id) != nil
		}},
		{"identity_entity_ids", &e.Entities, "the ID of an entity", func(v fsm.ScopeView, text string) bool {
			e, ok := v.Identities().OfToken(text)
			return ok && e.ID.String() == text
		}},
	}
}

// updateTargets refuses values that name nothing, because a misspelled one would protect nobody.
// Values that the enforcement already has may stay.
func updateTargets(rq *request.Context, e *mfa.Enforcement) (err error) {
	for _, list := range targetLists(rq, e) {
		if !rq.Fields.Has(list.field) {
			continue
		}
		values := mfa.SortedSet(rq.Fields.Strings(list.field))
		if len(values) > mfa.MaxTargets {
			return apierror.BadRequest("%s has %d entries, at most %d are allowed: use a group",
				list.field, len(values), mfa.MaxTargets)
		}
		rq.Scope().View(func(view fsm.ScopeView) {
			if i := slices.IndexFunc(values, func(v string) bool {
				_, stored := slices.BinarySearch(*list.values, v)
				return !stored && !list.exists(view, v)
			}); i >= 0 {
				err = apierror.BadRequest("%s: %.128q is invalid: it must be %s", list.field, values[i], list.want)
			}
		})
		if err != nil {
			return err
		}
		*list.values = values
	}
	return nil
}

func deleteEnforcement(rq *request.Context) (*wire.Response, error) {
	return nil, rq.Commit(&fsm.DeleteMFAEnforcement{Caller: rq.CommandCaller(), Name: rq.Fields.Text("name")})
}
