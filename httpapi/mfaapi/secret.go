package mfaapi

import (
	"cmp"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/paging"
	"github.com/tokengrove/grove/httpapi/passcode"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// maxListed is the largest page of the list of secrets, and the default.
const maxListed = 1000

// findEntity follows merges.
func findEntity(rq *request.Context, id string) (e identity.Entity, exists bool) {
	rq.Scope().View(func(v fsm.ScopeView) { e, exists = v.Identities().OfToken(id) })
	return e, exists
}

// callerEntity returns the ID of the entity of the request's token.
func callerEntity(rq *request.Context) (string, error) {
	e, exists := findEntity(rq, rq.Caller.Login.Entity)
	if !exists {
		return "", apierror.BadRequest("missing entity ID: this token has no entity; log in with a login method, " +
			"or use admin-generate")
	}
	return e.ID.String(), nil
}

// namedMethod returns the method of the field method_id, which may also hold a name.
func namedMethod(rq *request.Context) (mfa.Method, error) {
	text := rq.Fields.Text("method_id")
	m, exists := rq.Scope().MFA().Method(text)
	switch {
	case text == "":
		return m, apierror.BadRequest("missing method ID: set method_id")
	case !exists:
		return m, apierror.BadRequest("the MFA method %.128q does not exist", text)
	}
	return m, nil
}

// namedMethodAndEntity also returns the ID of the entity of the field entity_id.
func namedMethodAndEntity(rq *request.Context) (mfa.Method, string, error) {
	text := rq.Fields.Text("entity_id")
	m, err := namedMethod(rq)
	e, exists := findEntity(rq, text)
	switch {
	case err != nil:
		return m, "", err
	case text == "":
		return m, "", apierror.BadRequest("missing entity ID: set entity_id")
	case !exists:
		return m, "", apierror.BadRequest("invalid entity ID: no entity has the ID %.64q", text)
	}
	return m, e.ID.String(), nil
}

func generateOwnSecret(rq *request.Context) (*wire.Response, error) {
	m, methodErr := namedMethod(rq)
	entity, err := callerEntity(rq)
	if err = cmp.Or(methodErr, err); err != nil {
		return nil, err
	}
	return addSecret(rq, &m, entity)
}

func generateSecret(rq *request.Context) (*wire.Response, error) {
	m, entity, err := namedMethodAndEntity(rq)
	if err != nil {
		return nil, err
	}
	return addSecret(rq, &m, entity)
}

// guardSecret keeps a confined token from obtaining or removing the second factor of its owner.
func guardSecret(rq *request.Context, entity string) error {
	return rq.Origins().GuardCredentials(func(s fsm.IdentityView) (identity.Entity, bool) { return s.OfToken(entity) })
}

// addSecret only warns if the entity has a secret.
func addSecret(rq *request.Context, m *mfa.Method, entity string) (*wire.Response, error) {
	if err := guardSecret(rq, entity); err != nil {
		return nil, err
	}
	if _, exists := rq.Scope().MFA().Secret(m.ID, entity); exists {
		if !rq.State.BarrierPassed {
			return nil, apierror.ErrStale // the replica may not know that it was destroyed
		}
		rq.Warn("Entity already has a secret for MFA method %q: an administrator must destroy it first", m.Label())
		return rq.Responder().Prerender(nil)
	}
	key, err := passcode.NewKey(rq, m)
	if err != nil {
		return nil, err
	}
	secret, err := passcode.Seal(rq, key, m.ID, entity)
	if err != nil {
		return nil, err
	}
	rs, err := passcode.Describe(rq, key, m, entity)
	if err != nil {
		return nil, err
	}
	return rq.CommitAndRespond(&fsm.AddMFASecret{Caller: rq.CommandCaller(), Secret: *secret}, rs)
}

func destroySecret(rq *request.Context) (*wire.Response, error) {
	return changeSecret(rq, func(method, entity string) fsm.Command {
		adviseOfReset(rq, method, entity)
		return &fsm.DestroyMFASecret{Caller: rq.CommandCaller(), Method: method, Entity: entity}
	})
}

// adviseOfReset warns if there is no key to destroy, and names the keys that a lost phone may have too.
func adviseOfReset(rq *request.Context, method, entity string) {
	state := rq.Scope().MFA()
	if _, exists := state.Secret(method, entity); !exists {
		rq.Advise("Nothing was destroyed: the entity has no secret for this MFA method")
	}
	var others []string
	for _, s := range state.SecretsOf(entity) {
		if m, _ := state.Method(s.Method); m.ID != method {
			others = append(others, m.Label())
		}
	}
	if len(others) > 0 {
		rq.Advise("The entity still has a secret for the MFA method %s: if its phone is lost, reset that too",
			request.QuoteNames(others))
	}
}

func unlockSecret(rq *request.Context) (*wire.Response, error) {
	return changeSecret(rq, func(method, entity string) fsm.Command {
		return &fsm.UnlockMFASecret{Caller: rq.CommandCaller(), Method: method, Entity: entity}
	})
}

// changeSecret proposes a command about the secret that the request names.
func changeSecret(rq *request.Context, command func(method, entity string) fsm.Command) (*wire.Response, error) {
	if !rq.State.BarrierPassed {
		return nil, apierror.ErrStale // a merge may have moved the secret
	}
	m, entity, err := namedMethodAndEntity(rq)
	if err == nil {
		err = guardSecret(rq, entity)
	}
	if err == nil {
		_, err = rq.Propose(command(m.ID, entity))
	}
	return nil, err
}

// secretData describes a secret without its key.
func secretData(rq *request.Context, s *mfa.Secret) object {
	data := object{"creation_time": rq.Clock().Time(s.Created), "locked_until": nil}
	if s.Lockout.Active(rq.State.Now) {
		data["locked_until"] = rq.Clock().Time(s.Lockout.Until)
	}
	return data
}

var secretLimit = paging.Limit{
	Default: maxListed, Min: 1, Max: maxListed, ZeroIsDefault: true,
	Refuse: func(_ int64, l paging.Limit) error {
		return apierror.BadRequest("limit must be between 1 and %d", l.Max)
	},
}

// listSecrets lists the entities that have a secret for a method.
func listSecrets(rq *request.Context) (*wire.Response, error) {
	limit, err := secretLimit.Read(rq.Fields)
	if err != nil {
		return nil, err
	}
	info := map[string]object{}
	rq.Scope().MFA().SecretsAfter(rq.Fields.Text("method_id"), rq.Fields.Text("after"), func(s mfa.Secret) bool {
		if !rq.Fields.Boolean("locked") || s.Lockout.Active(rq.State.Now) {
			e, _ := findEntity(rq, s.Entity)
			info[s.Entity] = secretData(rq, &s)
			info[s.Entity]["entity_id"], info[s.Entity]["name"] = s.Entity, e.Name
		}
		return len(info) < limit
	})
	return listWithInfo(info)
}

// readOwnSecrets lists all methods, and shows for which of them the caller has a secret.
func readOwnSecrets(rq *request.Context) (*wire.Response, error) {
	entity, err := callerEntity(rq)
	if err != nil {
		return nil, err
	}
	state, methods := rq.Scope().MFA(), []object{}
	for _, m := range state.Methods() {
		data := object{"creation_time": nil, "locked_until": nil}
		s, enrolled := state.Secret(m.ID, entity)
		if enrolled {
			data = secretData(rq, &s)
		}
		data["id"], data["name"], data["issuer"], data["enrolled"] = m.ID, m.Name, m.Issuer, enrolled
		methods = append(methods, data)
	}
	return respond(object{"entity_id": entity, "methods": methods}), nil
}
