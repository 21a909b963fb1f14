package certificateapi

import (
	"encoding/base64"
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/event"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/internal/authority"
	"github.com/tokengrove/grove/httpapi/internal/paging"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// criteria are the fields of a search that select certificates. An empty one is refused: it usually comes
// from an unset variable, and a script would go on to revoke all certificates.
var criteria = []string{
	"mount", "serial_number", "name", "issuer", "role", "accessor", "owner", "expires_within",
	"revoked", "tied", "is_issuer",
}

var searchFields = engine.Fields{
	"mount": engine.Text, "serial_number": engine.Text, "name": engine.Text, "issuer": engine.Text,
	"role": engine.Text, "accessor": engine.Text, "owner": engine.Text, "expires_within": engine.Text,
	"revoked": engine.Boolean, "tied": engine.Boolean, "is_issuer": engine.Boolean,
	"limit": engine.Integer, "after": engine.Text, "dependents_of": engine.Text,
}

func search(rq *request.Context) (*wire.Response, error) {
	q, err := decodeQuery(rq)
	if err != nil {
		return nil, err
	}
	limit, err := paging.Standard.Read(rq.Fields)
	if err != nil {
		return nil, err
	}
	after, err := base64.RawURLEncoding.DecodeString(rq.Fields.Text("after"))
	if err != nil {
		return nil, apierror.BadRequest("after: want the value of next from the previous page")
	}
	s, err := rq.Selection().Search()
	if err != nil {
		return nil, err
	}
	page := s.Certificates(q, string(after), limit)
	data := map[string]any{
		"certificates": describe(rq, page.Certificates, q.Serial != ""), "count": page.Count, "index": s.Index(),
		"next": base64.RawURLEncoding.EncodeToString([]byte(page.Next)),
	}
	if ref := rq.Fields.Text("dependents_of"); ref != "" {
		if d, err := dependentsOf(rq, ref); err != nil {
			return nil, err
		} else if d != nil {
			data["dependents"] = d
		}
	}
	return wire.System(data), nil
}

func describe(rq *request.Context, listed []fsm.ListedCertificate, withBytes bool) []*event.Certificate {
	rows := make([]*event.Certificate, len(listed))
	for i := range listed {
		rq.Scope().View(func(v fsm.ScopeView) { rows[i] = event.NewCertificate(v, &listed[i]) })
		if listed[i].IsIssuer {
			rows[i].Revoked = authority.RevokedAt(rq, &listed[i])
		}
		if withBytes {
			rows[i].Bytes = listed[i].Bytes
		}
	}
	return rows
}

func decodeQuery(rq *request.Context) (q fsm.CertificateQuery, err error) {
	f := rq.Fields
	for _, name := range criteria {
		if f.Has(name) && rq.Input.Data[name] == "" {
			return q, apierror.BadRequest("%s is empty: omit it to select all certificates", name)
		}
	}
	q = fsm.CertificateQuery{
		Name: f.Text("name"), Issuer: f.Text("issuer"), Role: f.Text("role"), Accessor: token.Accessor(f.Text("accessor")),
		Revoked: field.IfSent(f, "revoked", f.Boolean), Tied: field.IfSent(f, "tied", f.Boolean),
		IsIssuer: field.IfSent(f, "is_issuer", f.Boolean),
	}
	if f.Has("mount") {
		mt, err := findMount(rq)
		if err != nil {
			return q, err
		}
		q.Mount = mt.Path
	}
	if f.Has("serial_number") {
		serial, err := engine.ParseSerial(f.Text("serial_number"))
		if err != nil {
			return q, err
		}
		q.Serial = string(serial)
	}
	if text := f.Text("expires_within"); text != "" {
		within, err := filter.ParseDuration(text)
		if err != nil {
			return q, apierror.BadRequest("expires_within %.64q: %v", text, err)
		}
		q.ExpiresBy = rq.Clock().NowDate().Add(min(within, fsm.MaxLife))
	}
	if f.Has("owner") {
		q.Owners, err = ownerIDs(rq, f.Text("owner"))
	}
	return q, err
}

// ownerIDs returns the ID of an entity and those of the entities that were merged into it. A deleted
// entity can still be named by its ID.
func ownerIDs(rq *request.Context, nameOrID string) (ids []identity.ID, err error) {
	rq.Scope().View(func(v fsm.ScopeView) {
		if e, found := request.FindEntity(v, nameOrID); found {
			ids = slices.AppendSeq([]identity.ID{e.ID}, e.Merged.All)
		}
	})
	if id, ok := identity.ParseID(nameOrID); ok && ids == nil && !id.IsZero() {
		ids = append(ids, id)
	}
	if ids == nil {
		return nil, apierror.BadRequest("owner %.64q: no entity has this name or ID, or this alias in the form METHOD:NAME", nameOrID)
	}
	return ids, nil
}
