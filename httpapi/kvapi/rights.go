package kvapi

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// listRights checks the right to list the folders below one folder, which is itself permitted. It is
// fast for folders in sorted order.
type listRights struct {
	acl     *acl.ACL
	request acl.Request // lists the top folder
	// permitted and denied are the last folders with these results, relative to the top folder.
	permitted, denied string
}

// firstDenied returns the full path of the first folder on the way to a relative folder that the
// caller may not list, or "".
func (l *listRights) firstDenied(folder string) string {
	if l.denied != "" && strings.HasPrefix(folder, l.denied) {
		return l.request.Path + l.denied
	}
	for i := range len(folder) {
		if folder[i] != '/' || strings.HasPrefix(l.permitted, folder[:i+1]) {
			continue
		}
		r := l.request
		if r.Path += folder[:i+1]; !l.acl.Allowed(r).Allowed {
			l.denied = folder[:i+1]
			return r.Path
		}
		l.permitted = folder[:i+1]
	}
	return ""
}

var capabilityNames = map[acl.Operation]string{acl.Create: "create", acl.Read: "read", acl.Update: "update", acl.Delete: "delete", acl.List: "list"}

func missingRight(op acl.Operation, path string) error {
	return apierror.New(http.StatusForbidden, apierror.Multi("permission denied",
		fmt.Sprintf("the token needs %s on %q, and nothing was done", capabilityNames[op], path)))
}

// secretRights checks the rights that a caller would need to do by single requests what one request
// does to a folder. It keeps the first refusal in err.
type secretRights struct {
	acl *acl.ACL
	err error
}

func (r *secretRights) require(op acl.Operation, path string, data map[string]any) {
	if r.err == nil && !r.acl.Allowed(acl.Request{Op: op, Path: path, Data: data}).Allowed {
		r.err = missingRight(op, path)
	}
}

func (r *secretRights) requireDelete(from *selection, name string) {
	r.require(acl.Delete, from.apiPath(metadataSection, name), nil)
}

// requireRead checks the rights to read the current value and the metadata of a secret.
func (r *secretRights) requireRead(from *selection, name string) {
	r.require(acl.Read, from.apiPath(dataSection, name), nil)
	if from.versioned {
		r.require(acl.Read, from.apiPath(metadataSection, name), nil)
	}
}

// requireHistory checks the rights to read a version of a versioned secret that still has its value.
// A deleted version could be undeleted at the destination.
func (r *secretRights) requireHistory(from *selection, name string, s *kv.Secret, v *kv.Version, now token.Instant) {
	number := strconv.FormatUint(v.Number, 10)
	if v.Number != s.Current {
		r.require(acl.Read, from.apiPath(dataSection, name), map[string]any{"version": number})
	}
	if v.Deleted(now) {
		r.require(acl.Update, from.apiPath(undeleteSection, name), map[string]any{"versions": []any{number}})
	}
}

// requireCreate checks the rights to create a versioned secret like s.
func (r *secretRights) requireCreate(to *selection, name string, s *kv.Secret) {
	r.require(acl.Create, to.apiPath(dataSection, name), map[string]any{"data": map[string]any{}})
	if s.HasCustomMetadata || s.Settings != (kv.Settings{}) {
		r.require(acl.Create, to.apiPath(metadataSection, name), nil)
	}
}
