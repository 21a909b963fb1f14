package identityapi

import (
	"cmp"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/internal/revocation"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var (
	entityFields = engine.Fields{
		"name": engine.Text, "policies": engine.Strings, "metadata": engine.Pairs, "disabled": engine.Boolean,
	}
	idOnly      = engine.Fields{"id": engine.Text}
	mergeFields = engine.Fields{
		"to_entity_id": engine.Text, "from_entity_ids": engine.Strings, "conflicting_alias_ids_to_keep": engine.Strings,
		"force": engine.Boolean,
	}
)

func entityRoutes() []request.Route {
	put := write(entityFields, putEntity)
	return []request.Route{
		{Path: "identity/entity", Ops: request.Ops{acl.Update: write(entityFields.With(idOnly), putEntity)}},
		listRoute("identity/entity/id/", listEntities),
		{
			Path: "identity/entity/id/{id}",
			Ops: request.Ops{
				acl.Read: request.Read(readEntity), acl.Update: put, acl.Delete: write(nil, deleteEntity),
			},
		},
		listRoute("identity/entity/name/", listEntityNames),
		{Path: "identity/entity/name/" + nameVar, Canonicalize: canonicalName, Ops: request.Ops{
			acl.Read: request.Read(readEntity), acl.Update: put, acl.Delete: write(nil, deleteEntityByName),
		}},
		{
			Path: "identity/entity/batch-delete",
			Ops:  request.Ops{acl.Update: write(engine.Fields{"entity_ids": engine.Strings}, deleteEntities)},
		},
		{
			Path: "identity/entity/merge", Entrance: request.BySudo,
			Ops: request.Ops{acl.Update: write(mergeFields, mergeEntities)},
		},
	}
}

var entities = namespace{
	byName: func(s fsm.IdentityView, name string) (identity.ID, bool) {
		e, ok := s.EntityByName(name)
		return e.ID, ok
	},
	newName:  fsm.IdentityView.NewEntityName,
	notFound: "entity not found from id",
}

func putEntity(rq *request.Context) (*wire.Response, error) {
	t, err := entities.findTarget(rq)
	if err != nil {
		return nil, err
	}
	c := identity.EntityChange{ID: t.id, Create: t.created, Name: t.name, Metadata: pairsField(rq, "metadata")}
	c.Disabled = field.IfSent(rq.Fields, "disabled", rq.Fields.Boolean)
	c.Policies, err = policiesField(rq)
	if err := cmp.Or(err, guardEntities(rq, t.id), checkMetadataKeys(rq), invalid(c.Check())); err != nil {
		return nil, err
	}
	var data map[string]any
	if t.created {
		data = map[string]any{"id": t.id.String(), "name": *t.name, "aliases": nil}
	} else if rq.Fields.Boolean("disabled") || c.Policies != nil || c.Metadata != nil || c.Name != nil {
		rq.Undo().MissIdentities(t.id)
	}
	rs, err := propose(rq, &fsm.PutEntity{Caller: rq.CommandCaller(), Change: c}, data)
	if err == nil {
		adviseOfMissingPolicies(rq, c.Policies)
		if rq.Fields.Boolean("disabled") {
			revocation.AdviseOfTiedCertificates(rq)
			revocation.AdviseOfOwnerSurvivors(rq, t.id)
		}
	}
	return rs, err
}

func readEntity(rq *request.Context) (*wire.Response, error) { return show(findEntity(rq)) }

func deleteEntity(rq *request.Context) (*wire.Response, error) {
	return proposeDeletion(rq, idField(rq, "id"))
}

func deleteEntityByName(rq *request.Context) (*wire.Response, error) {
	if err := rq.State.RequireBarrier(); err != nil {
		return nil, err
	}
	id, _ := entities.find(rq)
	c := &fsm.DeleteEntities{Caller: rq.CommandCaller(), IDs: []identity.ID{id}, Name: nameForArchive(rq)}
	return commitDeletion(rq, c)
}

func deleteEntities(rq *request.Context) (*wire.Response, error) {
	texts := rq.Fields.Strings("entity_ids")
	switch {
	case len(texts) == 0:
		return nil, apierror.BadRequest("missing entity ids to delete")
	case len(texts) > identity.MaxDeletions:
		return nil, apierror.BadRequest("field entity_ids: one request deletes at most %d entities", identity.MaxDeletions)
	}
	ids := make([]identity.ID, len(texts))
	for i, text := range texts {
		ids[i], _ = identity.ParseID(text) // a text that is no ID names a missing entity
	}
	return proposeDeletion(rq, ids...)
}

func proposeDeletion(rq *request.Context, ids ...identity.ID) (*wire.Response, error) {
	return commitDeletion(rq, &fsm.DeleteEntities{Caller: rq.CommandCaller(), IDs: ids})
}

func commitDeletion(rq *request.Context, c *fsm.DeleteEntities) (*wire.Response, error) {
	rs, err := propose(rq, c, nil)
	if err == nil && len(c.IDs) == 1 && !c.IDs[0].IsZero() {
		revocation.AdviseOfOwnerSurvivors(rq, c.IDs[0])
	}
	return rs, err
}

func mergeEntities(rq *request.Context) (*wire.Response, error) {
	from, fromErr := parseIDs(rq, "from_entity_ids")
	keep, keepErr := parseIDs(rq, "conflicting_alias_ids_to_keep")
	c := identity.Merge{To: idField(rq, "to_entity_id")}
	switch {
	case rq.Fields.Text("to_entity_id") == "":
		return nil, apierror.BadRequest("missing entity id to merge to")
	case c.To.IsZero():
		return nil, apierror.BadRequest("entity id to merge to is invalid: %.64q", rq.Fields.Text("to_entity_id"))
	case fromErr != nil:
		return nil, apierror.BadRequest("entity id to merge from is invalid: %v", fromErr)
	case keepErr != nil:
		return nil, keepErr
	case from == nil || len(*from) == 0:
		return nil, apierror.BadRequest("missing entity ids to merge from")
	case keep != nil:
		c.Keep = *keep
	}
	c.From = *from
	ids := append([]identity.ID{c.To}, c.From[:min(len(c.From), identity.MaxMergeSources)]...)
	if err := guardEntities(rq, ids...); err != nil {
		return nil, err
	}
	rq.Undo().MissIdentities(ids...)
	return propose(rq, &fsm.MergeEntities{Caller: rq.CommandCaller(), Merge: c, Force: rq.Fields.Boolean("force")}, nil)
}
