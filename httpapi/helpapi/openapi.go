package helpapi

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/apidoc"
	"github.com/tokengrove/grove/httpapi/internal/mountview"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// maxMounts bounds the size of a document, to which each mount adds up to 100 KiB.
const maxMounts = 100

// readDocument returns the OpenAPI document. A caller without a token gets only the routes that
// need none.
func (a *api) readDocument(rq *request.Context) (*wire.Response, error) {
	known := rq.HasToken()
	catalog, err := a.catalog(rq)
	if err != nil {
		return nil, err
	}
	d := &apidoc.Document{Catalog: catalog, Version: a.version, Endpoints: catalog.Builtin()}
	addMounts(rq, d, known)
	if !known {
		d.Endpoints = withoutToken(d.Endpoints)
	}
	return &wire.Response{Stream: &wire.Stream{Write: d.Write}}, nil
}

var notInVariable = regexp.MustCompile(`\W`)

// addMounts adds the routes of the mounts that the caller may see.
func addMounts(rq *request.Context, d *apidoc.Document, known bool) {
	generic := rq.Fields.Boolean("generic_mount_paths")
	var types []string
	for _, mt := range mountview.Visible(rq, known) {
		kind := rq.Node.Engines.TypeName(&mt)
		page := d.Catalog.PageOf(kind)
		switch {
		case page == nil, generic && slices.Contains(types, kind):
			continue
		case len(types) == maxMounts:
			d.Note = fmt.Sprintf("Only the first %d mounts are described; "+
				"generic_mount_paths describes one of each type.", maxMounts)
			return
		}
		types = append(types, kind)
		for _, e := range page.At(mt.Path) {
			if generic {
				e.MountVariable = notInVariable.ReplaceAllString(strings.TrimPrefix(mt.Path, "auth/"), "_") +
					"mount_path"
			}
			d.Endpoints = append(d.Endpoints, e)
		}
	}
}

// withoutToken removes the operations that need a token.
func withoutToken(endpoints []apidoc.Endpoint) []apidoc.Endpoint {
	return slices.DeleteFunc(endpoints, func(e apidoc.Endpoint) bool {
		return e.Permission.Access == apidoc.ByPolicy || e.Permission.Access == apidoc.AnyToken
	})
}
