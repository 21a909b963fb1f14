package helpapi

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi/apidoc"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/internal/mountview"
	"github.com/tokengrove/grove/httpapi/internal/policycheck"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// method is the HTTP method that asks for help.
const method = "HELP"

// Requested reports whether r asks for help instead of its operation.
//
// An authorization check never does, because its method and query may come from the client of a
// gateway, which takes any 200 for a permission.
func Requested(r *http.Request) bool {
	if r.Method != method && !(strings.Contains(r.URL.RawQuery, "help=") && r.URL.Query().Get("help") != "") {
		return false
	}
	path, ok := strings.CutPrefix(r.URL.Path, "/v1/")
	return ok && !strings.HasPrefix(path+"/", policycheck.Route+"/")
}

// Redirect returns the request for the help on the path of r. Audit devices and metrics see that
// request, so they do not report an operation that did not happen.
func Redirect(r *http.Request) *http.Request {
	help := r.Clone(r.Context())
	help.Method, help.URL.RawPath, help.URL.RawQuery = http.MethodGet, "", ""
	help.URL.Path = "/v1/" + Path + strings.TrimPrefix(r.URL.Path, "/v1/")
	return help
}

// maxPath bounds the work of comparing a path with the patterns of all routes.
const maxPath = 1024

// errNoHelp is the same for a hidden mount as for none, so that it does not reveal which exist.
var errNoHelp = apierror.New(http.StatusNotFound, apierror.Multi(
	"unsupported path: no route is at or below this path, or the token has no access to its mount"))

// readHelp describes a path in the form that Vault's clients expect.
func (a *api) readHelp(rq *request.Context) (*wire.Response, error) {
	if !rq.HasToken() {
		return nil, apierror.ErrMissingToken
	}
	catalog, err := a.catalog(rq)
	if err != nil {
		return nil, err
	}
	path := strings.Trim(rq.Fields.Text("path"), "/")
	if len(path) > maxPath {
		return nil, apierror.BadRequest("the path has %d bytes: help is available for paths of up to %d",
			len(path), maxPath)
	}
	if mt := rq.Scope().MountOf(path + "/"); mt.Type == mount.PluginType && mountview.IsVisible(rq, &mt, true) {
		return enginecall.PluginHelp(rq, &mt, path)
	}
	help := catalog.FindHelp(candidates(rq, catalog, path), path)
	if help == nil {
		return nil, errNoHelp
	}
	document := &apidoc.Document{Catalog: catalog, Version: a.version, Endpoints: help.Endpoints}
	return &wire.Response{
		Stream: &wire.Stream{Write: func(w io.Writer) error { return writeHelp(w, help, document) }},
	}, nil
}

// candidates returns the operations of the mount that serves path, if the caller may see it, and
// otherwise the built-in ones.
func candidates(rq *request.Context, catalog *apidoc.Catalog, path string) []apidoc.Endpoint {
	mt := rq.Scope().MountOf(path + "/")
	if page := catalog.PageOf(rq.Node.Engines.TypeName(&mt)); page != nil && mountview.IsVisible(rq, &mt, true) {
		return page.At(mt.Path)
	}
	return catalog.Builtin()
}

func writeHelp(w io.Writer, help *apidoc.Help, document *apidoc.Document) error {
	head, err := json.Marshal(struct {
		Help    string   `json:"help"`
		SeeAlso []string `json:"see_also"`
	}{help.Text, help.SeeAlso})
	if err != nil {
		return err
	}
	if _, err := fmt.Fprintf(w, `%s,"openapi":`, head[:len(head)-1]); err != nil {
		return err
	}
	if err := document.Write(w); err != nil {
		return err
	}
	_, err = io.WriteString(w, "}\n")
	return err
}
