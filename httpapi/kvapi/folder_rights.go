package kvapi

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// singleRequests checks the requests that a caller would need to do one by one what a folder request
// or a compound list does at once. Each check is a step of request.Pacer.Pace. The first error
// stays in err, and all later checks fail.
type singleRequests struct {
	rq    *request.Context
	acl   *acl.ACL
	exact bool // fsm.SwitchKVFolders is on
	rates request.RateTally
	// decoder is nil in a mount of version 1, whose fields are all data.
	decoder acl.Decoder
	// hidesVersions reports that the caller may not read the metadata of a secret that it deletes.
	hidesVersions bool
	err           error
}

// versionedDecoder makes constraints judge the fields of a copy as the routes of version 2 read them.
type versionedDecoder struct{}

var versionedDecoding = acl.Decoding{Fields: metadataFields.With(writeFields).With(readFields).With(versionsFields)}

func (versionedDecoder) Decoding() *acl.Decoding { return &versionedDecoding }

func newSingleRequests(rq *request.Context) *singleRequests {
	return &singleRequests{
		rq: rq, acl: rq.Scope().TokenACL(&rq.Caller, 0), exact: rq.Node.Enforces(fsm.SwitchKVFolders),
		rates: request.RateTally{Table: rq.State.Rates},
	}
}

// proceed paces one step, and reports whether the work may go on.
func (r *singleRequests) proceed() bool {
	if r.err == nil {
		r.err = r.rq.Pacer().Pace()
	}
	return r.err == nil
}

// fail keeps err unless it is nil or there is an earlier one.
func (r *singleRequests) fail(err error) {
	r.err = cmp.Or(r.err, err)
}

func (r *singleRequests) allows(op acl.Operation, path string, data map[string]any) bool {
	asked := acl.Request{Op: op, Path: path, Data: data, Decoder: r.decoder, Bounded: !r.rq.InRoot()}
	return r.proceed() && r.acl.Allowed(asked).Allowed
}

func (r *singleRequests) require(op acl.Operation, path string, data map[string]any) {
	if !r.allows(op, path, data) {
		r.fail(missingRight(op, path))
	}
}

var capabilityNames = map[acl.Operation]string{
	acl.Create: "create", acl.Read: "read", acl.Update: "update", acl.Delete: "delete", acl.List: "list",
}

func missingRight(op acl.Operation, path string) error {
	return apierror.New(http.StatusForbidden, apierror.Multi("permission denied",
		fmt.Sprintf("the token needs %s on %q, and nothing was done", capabilityNames[op], path)))
}

// folderWalk checks the folders on the way to the names below one folder. It checks each folder once
// if the names are sorted.
type folderWalk struct {
	mayList func(folder string) bool // takes a folder relative to the top one
	// permitted and denied are the last folders with these results.
	permitted, denied string
}

// firstDenied returns the first folder on the way to a relative name that the caller may not list, or "".
func (w *folderWalk) firstDenied(name string) string {
	if w.denied != "" && strings.HasPrefix(name, w.denied) {
		return w.denied
	}
	shared := 0
	for shared < min(len(name), len(w.permitted)) && name[shared] == w.permitted[shared] {
		shared++
	}
	for i := shared; i < len(name); i++ {
		if name[i] != '/' {
			continue
		}
		if !w.mayList(name[:i+1]) {
			w.denied = name[:i+1]
			return w.denied
		}
		w.permitted = name[:i+1]
	}
	return ""
}

func (r *singleRequests) requireDelete(from *selection, name string) {
	r.require(acl.Delete, from.apiPath(metadataSection, name), nil)
}

// requireRead checks the rights to read the current value and the metadata of a secret.
func (r *singleRequests) requireRead(from *selection, name string) {
	r.require(acl.Read, from.apiPath(dataSection, name), nil)
	if from.versioned {
		r.require(acl.Read, from.apiPath(metadataSection, name), nil)
	}
}

func namingVersion(v *kv.Version) map[string]any {
	return map[string]any{"versions": []any{json.Number(strconv.FormatUint(v.Number, 10))}}
}

// requireHistory checks the rights to read a version of a versioned secret that still has its value.
// A deleted version could be undeleted at the destination.
func (r *singleRequests) requireHistory(from *selection, name string, s *kv.Secret, v *kv.Version) {
	number := strconv.FormatUint(v.Number, 10)
	if v.Number != s.Current {
		r.require(acl.Read, from.apiPath(dataSection, name), map[string]any{"version": number})
	}
	if path := from.apiPath(undeleteSection, name); v.Deleted(r.rq.State.Now) &&
		!r.allows(acl.Update, path, namingVersion(v)) {
		r.require(acl.Update, path, map[string]any{"versions": []any{number}})
	}
}

// newSecret checks the writes that would make a versioned secret like one that is copied.
type newSecret struct {
	*singleRequests
	to     *selection
	name   string
	secret *kv.Secret
	exists bool // an earlier write has created it
}

// requireMetadata checks the write of the settings and the custom metadata, if there are any. It must
// precede requireVersion.
func (n *newSecret) requireMetadata(custom map[string]any) {
	fields, path := settingsFields(n.secret.Settings), n.to.apiPath(metadataSection, n.name)
	if custom != nil {
		fields["custom_metadata"] = custom
	}
	switch {
	case len(fields) == 0 && n.secret.Current > 0:
	case n.exact && n.secret.Current > 0 && n.allows(acl.Update, path, fields): // after the versions
	default:
		n.require(acl.Create, path, fields)
		n.exists = true
	}
}

// settingsFields returns the fields of a request that makes these settings.
func settingsFields(s kv.Settings) map[string]any {
	fields := map[string]any{}
	if s.MaxVersions != 0 {
		fields["max_versions"] = json.Number(strconv.FormatUint(uint64(s.MaxVersions), 10))
	}
	if s.DeleteAfter != 0 {
		fields["delete_version_after"] = s.DeleteAfter.String()
	}
	if s.CASRequired {
		fields["cas_required"] = true
	}
	if s.MetadataCASRequired {
		fields["metadata_cas_required"] = true
	}
	return fields
}

// requireVersion checks the write of the next version. A copy
// overwrites nothing, so it satisfies check-and-set, but policies may forbid or require that option.
func (n *newSecret) requireVersion(v *kv.Version, data map[string]any) {
	op, path := acl.Create, n.to.apiPath(dataSection, n.name)
	if n.exact && (n.exists || v.Number > 1) {
		op = acl.Update
	}
	fields := map[string]any{"data": data}
	if n.to.table.Config.CASRequired || !n.allows(op, path, fields) {
		fields["options"] = map[string]any{"cas": json.Number(strconv.FormatUint(v.Number-1, 10))}
		n.require(op, path, fields)
	}
	switch {
	case !n.exact:
	case v.Destroyed:
		n.require(acl.Update, n.to.apiPath(destroySection, n.name), namingVersion(v))
	case v.Deleted(n.rq.State.Now) && !n.allows(acl.Delete, path, nil):
		n.require(acl.Update, n.to.apiPath(deleteSection, n.name), namingVersion(v))
	}
}

// requireCreation checks the write that creates a secret whose first versions are gone.
func (n *newSecret) requireCreation() {
	if n.exact && !n.exists && n.secret.Oldest > 1 {
		n.requireVersion(&kv.Version{Number: 1}, map[string]any{})
	}
}
