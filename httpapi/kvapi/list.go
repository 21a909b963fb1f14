package kvapi

import (
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var listFields = engine.PageFields.With(engine.Fields{"recursive": engine.Boolean})

// nameBytes is the memory of a listed name besides its text.
const nameBytes = 40

func listNames(rq *request.Context) (*wire.Response, error) {
	_, names, _, err := listPage(rq)
	if err != nil {
		return nil, err
	}
	return wire.List(names, fsm.SecretsMountType)
}

// listWithMetadata adds the metadata of each secret to a list. Those of a folder are empty.
func listWithMetadata(rq *request.Context) (*wire.Response, error) {
	t, names, reserved, err := listPage(rq)
	if err != nil {
		return nil, err
	}
	folder, info := pathOf(rq), make(map[string]any, len(names))
	for _, name := range names {
		p := fsm.SecretPath{Mount: folder.Mount, UUID: folder.UUID, Name: folder.Name + name}
		s, exists := t.Secret(p.Name)
		if !exists {
			info[name] = struct{}{}
			continue
		}
		reserved += metadataBytes(&s)
		if err := rq.ReserveResponse(reserved); err != nil {
			return nil, err
		}
		if info[name], err = showMetadata(rq.Node, t, &p, &s); err != nil {
			return nil, err
		}
	}
	return dataResponse(map[string]any{"keys": names, "key_info": info}), nil
}

// listPage returns the names that a request lists, the table that has them, and the memory that it
// has reserved for them. An empty page is a 404.
func listPage(rq *request.Context) (t kv.Table, names []string, reserved int64, err error) {
	if t, err = tableOf(rq); err != nil {
		return t, nil, 0, err
	}
	folder, after, limit := pathOf(rq).Name, rq.Fields.Text("after"), rq.Fields.Integer("limit")
	add := func(name string) bool {
		names, reserved = append(names, name), reserved+int64(len(name))+nameBytes
		if len(names)%1024 == 0 {
			err = rq.ReserveResponse(reserved)
		}
		return err == nil && int64(len(names)) != limit
	}
	if rq.Fields.Boolean("recursive") {
		listPermitted(rq, t, folder, after, add)
	} else {
		t.List(folder, after, add)
	}
	if err == nil && len(names) == 0 {
		err = apierror.ErrNotFound
	}
	return t, names, reserved, err
}

// listPermitted yields the secrets below a folder that the caller could find with plain lists.
func listPermitted(rq *request.Context, t kv.Table, folder, after string, yield func(name string) bool) {
	lists := listRights{acl: rq.Node.TokenACL(&rq.Caller, 0), request: rq.ACLRequest()}
	omitted := false
	t.ListRecursively(folder, after, func(name string) bool {
		if lists.firstDenied(name[:strings.LastIndexByte(name, '/')+1]) != "" {
			omitted = true
			return true
		}
		return yield(name)
	})
	if omitted {
		rq.Warn("the list omits the secrets in folders that this token may not list")
	}
}
