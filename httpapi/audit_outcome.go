package httpapi

import (
	"cmp"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// outcome describes the result of the request for the commands that analyze audit files.
func (t *auditTrail) outcome(rs *wire.Response, err error) *audit.Outcome {
	rq := t.rq
	if err != nil {
		o := &audit.Outcome{Access: auditedAccess(t.route), Status: apierror.From(err).Status,
			CaseInsensitiveFrom: rq.Auth.CaseInsensitiveFrom, Subjects: t.subjects(err)}
		if rq.Path == wire.RemovePeerPath && o.Status >= http.StatusInternalServerError { // it may have taken effect
			o.Object = t.mask.text(namedObject(rq))
		}
		return o
	}
	o := &audit.Outcome{
		Access: auditedAccess(t.route), CaseInsensitiveFrom: rq.Auth.CaseInsensitiveFrom,
		DryRun: rq.Fields.Boolean("dry_run"), Replayed: rq.Idempotency != nil && rq.Idempotency.Replayed,
		Index: rq.State.Index, Status: http.StatusNoContent, Stale: rq.State.Local || rq.State.Staleness >= 0,
		Version: rq.Outcome.Secret.Version, OldVersion: rq.Outcome.Secret.Old, Subjects: t.subjects(nil),
	}
	if rq.Op != acl.Read {
		o.Index = cmp.Or(rq.Outcome.Index, o.Index)
		o.Object = t.mask.text(namedObject(rq))
	}
	if rs != nil {
		o.Status = cmp.Or(rs.Status, http.StatusOK)
		if rs.Wrap != nil {
			o.WrappedValue = t.mask.memberNames(rq.Outcome.Secret.Value)
		}
	}
	return o
}

func auditedAccess(rt *request.Route) audit.Access {
	switch {
	case rt == nil:
	case rt.Enters(request.BySudo):
		return audit.BySudo
	case rt.Enters(request.ByToken):
		return audit.ByToken
	case rt.Entrance.IsOpen() || rt.Entrance.TakesCredentials():
		return audit.Open
	}
	return ""
}

// namedObject returns the ID or the name of the entity, group or node that a write names in its fields
// instead of its path, or "".
func namedObject(rq *request.Context) string {
	var name string
	switch f := rq.Fields; {
	case rq.Path == "identity/entity" || rq.Path == "identity/group":
		name = cmp.Or(f.Text("id"), f.Text("name"))
	case strings.HasPrefix(rq.Path, "identity/"):
		name = cmp.Or(f.Text("canonical_id"), f.Text("entity_id"), f.Text("to_entity_id"))
	case rq.Path == wire.RemovePeerPath:
		name = f.Text("server_id")
	}
	return name[:min(len(name), request.MaxNameBytes)]
}

// auditedKVVersion returns the version of a KV mount, and 0 for a mount of another type.
func auditedKVVersion(mt *mount.Mount) int {
	switch {
	case mt.Type != fsm.SecretsMountType:
		return 0
	case request.IsVersionedKV(mt):
		return 2
	}
	return 1
}
