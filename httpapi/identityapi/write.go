package identityapi

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// write declares an operation that proposes a command of fsm.IdentityVersion.
func write(fields engine.Fields, h request.Handler) request.Operation {
	return request.Write(fields, h).Guarded(func(rq *request.Context) error {
		return rq.Origins().GuardCredentials(nil) // see guardEntities for the writes that name one
	}).Needs(request.Feature{Name: "entities and groups", Plural: true, Since: fsm.IdentityVersion})
}

// guardEntities keeps a confined token from changing its own entity, or giving it another account.
func guardEntities(rq *request.Context, ids ...identity.ID) error {
	for _, id := range ids {
		if err := rq.Origins().GuardCredentials(func(s fsm.IdentityView) (identity.Entity, bool) {
			return s.Entity(id)
		}); err != nil {
			return err
		}
	}
	return nil
}

// propose proposes c, and answers with data, or with 204 if data is nil.
func propose(rq *request.Context, c fsm.Command, data map[string]any) (*wire.Response, error) {
	if data == nil {
		return nil, rq.Commit(c)
	}
	return rq.CommitAndRespond(c, &wire.Response{Data: data, MountType: mountType})
}

// invalid turns the result of a validation into a 400.
func invalid(err error) error {
	if err == nil {
		return nil
	}
	return apierror.BadRequest("%v", err)
}

// idField returns the ID in a field. A text that is no ID gives the zero ID, which nothing has.
func idField(rq *request.Context, name string) identity.ID {
	id, _ := identity.ParseID(rq.Fields.Text(name))
	return id
}

// parseIDs parses the IDs in a field. It returns nil if the field was not sent.
func parseIDs(rq *request.Context, name string) (*[]identity.ID, error) {
	if !rq.Fields.Has(name) {
		return nil, nil
	}
	ids := []identity.ID{}
	for _, text := range rq.Fields.Strings(name) {
		if text = strings.TrimSpace(text); text == "" {
			continue
		}
		id, ok := identity.ParseID(text)
		if !ok {
			return nil, apierror.BadRequest("field %s: invalid ID %.64q: an ID is a UUID in lower case", name, text)
		}
		ids = append(ids, id)
	}
	return &ids, nil
}

// nameField returns the field "name", nil if it is empty: clients send that for "unchanged".
func nameField(rq *request.Context) *string {
	if name := rq.Fields.Text("name"); name != "" {
		return &name
	}
	return nil
}

// nameForArchive returns the name in a deletion if the cluster has an archive. A restore to a moment may bring
// back an object of that name that the cluster lacks now.
func nameForArchive(rq *request.Context) string {
	if name := rq.Fields.Text("name"); len(name) <= identity.MaxName && rq.Node.Archives() {
		return name
	}
	return ""
}

// policiesField returns the field "policies" in canonical form, nil if it was not sent.
func policiesField(rq *request.Context) (*[]string, error) {
	if !rq.Fields.Has("policies") {
		return nil, nil
	}
	names := wire.OrEmpty(request.SanitizePolicies(rq.Fields.Strings("policies"), false))
	if i := slices.IndexFunc(names, func(name string) bool { return len(name) > request.MaxNameBytes }); i >= 0 {
		return nil, apierror.BadRequest("field policies: the name %.64q has more than %d bytes",
			names[i], request.MaxNameBytes)
	}
	return &names, request.CheckPolicies(names, true) // the change refuses root, with Vault's text
}

func adviseOfMissingPolicies(rq *request.Context, names *[]string) {
	if names != nil {
		rq.Responder().AdviseOfMissingPolicies(*names)
	}
}

// pairsField returns a field of metadata, nil if it was not sent.
func pairsField(rq *request.Context, name string) *map[string]string {
	if !rq.Fields.Has(name) {
		return nil
	}
	if pairs := rq.Fields.Pairs(name); pairs != nil {
		return &pairs
	}
	return &map[string]string{}
}

// validKey matches Vault's keys of metadata. They have no dots, which separate the parts of a
// selector in a template.
var validKey = regexp.MustCompile(`^[a-zA-Z0-9=/+_-]+$`)

// checkMetadataKeys validates the keys of the field "metadata".
func checkMetadataKeys(rq *request.Context) error {
	first := "" // the smallest, so that the error is always the same
	for key := range rq.Fields.Pairs("metadata") {
		if key != "" && (!validKey.MatchString(key) || strings.HasPrefix(key, "vault-")) {
			first = min(cmp.Or(first, key), key)
		}
	}
	if first != "" {
		return apierror.BadRequest("invalid metadata: the key %.64q must consist of letters, digits and = / + _ -, "+
			"and must not start with the reserved \"vault-\"", first)
	}
	return nil
}

// target is the entity or group that a write creates or updates.
type target struct {
	id      identity.ID
	created bool
	name    *string // nil: unchanged
}

// namespace looks up the entities or the groups.
type namespace struct {
	byName   func(s fsm.IdentityView, name string) (identity.ID, bool)
	newName  func(s fsm.IdentityView, id identity.ID) string
	notFound string // the start of the error for an unknown ID
}

// findTarget returns the object with the field "id", or else with the field "name", or a new one.
func (n *namespace) findTarget(rq *request.Context) (t target, err error) {
	t.name = nameField(rq)
	if text := rq.Fields.Text("id"); text != "" {
		if t.id = idField(rq, "id"); t.id.IsZero() {
			return t, apierror.BadRequest("%s %.64q", n.notFound, text)
		}
		return t, nil
	}
	if id, exists := n.find(rq); exists {
		return target{id: id}, rq.State.RequireBarrier()
	}
	t.created = true
	if t.id, err = identity.NewID(rq.Node.Rand); t.name == nil {
		rq.Scope().View(func(v fsm.ScopeView) { t.name = new(n.newName(v.Identities(), t.id)) })
	}
	return t, err
}

// find returns the object that the field "name" names on the local replica.
func (n *namespace) find(rq *request.Context) (id identity.ID, exists bool) {
	rq.Scope().View(func(v fsm.ScopeView) { id, exists = n.byName(v.Identities(), rq.Fields.Text("name")) })
	return id, exists
}
