package httpapi

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/oauthapi"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/internal/phase"
)

// initContext starts the context of a request. It ignores the cancellation of r, so that an admitted
// request always finishes: net/http also cancels when the client half-closes the connection, and
// after http_read_timeout, which a restore may outlast.
func initContext(rq *request.Context, node *request.Node, w http.ResponseWriter, r *http.Request) {
	rq.Ctx = phase.NewTimeline(r.Context())
	rq.Node = node
	rq.Path = strings.TrimPrefix(r.URL.Path, "/v1/")
	rq.Namespace = addressedNamespace(r)
	rq.Input = request.Input{HTTP: r, Writer: w, Namespace: rq.Namespace, Path: rq.Path, Token: tokenFromHeader(r)}
	if part, ok := w.(request.Part); ok {
		rq.Input.Part, rq.Input.Token = part, part.Token()
	}
	rq.State.Staleness = -1
}

// decode decodes a request of the API.
func (p *pipeline) decode() (err error) {
	if err := p.decodeRequest(p.route); err != nil {
		return err
	}
	if p.minIndex, err = requestedIndex(p.rq.Input.HTTP.Header); err != nil {
		return err
	}
	return p.routeDryRun()
}

// decodeRequest decodes and validates the method, path, headers and body. The body comes last,
// because a large one is read only after the request has passed the gates.
func (p *pipeline) decodeRequest(rt *request.Route) error {
	rq := p.rq
	op, query, err := parseOperation(rq.Input.HTTP)
	if err != nil {
		return err
	}
	rq.Op = op
	if op == acl.Update && rt != nil && rt.Ops[acl.Read].TakesPost {
		rq.Op = acl.Read
	}
	if op == acl.Read && oauthapi.WritesByGet(rt) {
		rq.Op = acl.Update
	}
	if err := cmp.Or(decodePath(rq, rt), checkReach(rq, rt)); err != nil {
		return err
	}
	if err := readWrapTTL(rq); err != nil {
		return err
	}
	switch {
	case op == acl.Update && rt.Has(request.Streamed): // the handler reads the body
		rq.Input.Data, err = readStreamedFields(rq.Input.HTTP, rt.Ops[op].Fields)
	case op == acl.Update, op == acl.Patch:
		err = p.readBody(rt)
	case len(query) > 0:
		rq.Input.Data, err = field.ReadQuery(query)
	}
	if err != nil {
		return err
	}
	trimRevoked(rq, rt)
	return checkConsistencyHeader(rq, rt)
}

// readStreamedFields takes the fields of an upload from its query. routeDryRun reads dry_run.
func readStreamedFields(r *http.Request, fields engine.Fields) (map[string]any, error) {
	query := queryOf(r)
	maps.DeleteFunc(query, func(name string, _ []string) bool { return fields[name] == 0 || name == "dry_run" })
	if len(query) == 0 {
		return nil, nil
	}
	return field.ReadQuery(query)
}

// decodePath validates the path, and sets the path that policies see.
func decodePath(rq *request.Context, rt *request.Route) error {
	writes := rq.Op == acl.Update || rq.Op == acl.Patch
	switch {
	case !utf8.ValidString(rq.Path):
		return apierror.BadRequest("the path is not valid UTF-8")
	case writes && strings.HasSuffix(rq.Path, "/") && !rt.TakesPrefix():
		return apierror.BadRequest("cannot write to a path ending in '/'")
	case writes:
		rq.Path = strings.TrimRight(rq.Path, "/") // policies see the prefix without the slash
	}
	rq.Input.Path = rq.Path
	if rt != nil && rt.Canonicalize != nil {
		rq.CanonicalizeSystemPath()
	}
	return nil
}

func (p *pipeline) readBody(rt *request.Route) (err error) {
	rq := p.rq
	if rq.Input.Part != nil {
		rq.Input.Data, err = field.ReadJSON(rq.Input.Part.Body())
		p.dryRunInBody = field.DryRunInJSON(rq.Input.Part.Body(), rq.Input.Data)
		return err
	}
	var single []string
	if rt != nil {
		single = rt.SingleFields
	}
	p.guardBody(rt)
	defer phase.Begin(rq.Ctx, phase.Client).End()
	// Reading the body may take long, so a read barrier that was passed before the end of the body
	// does not count for the request.
	defer func() { rq.State.BarrierPassed = false }()
	w, r, maxBytes := rq.Input.Writer, rq.Input.HTTP, request.ListenerOf(rq.Ctx).BodyLimit()
	if mediaType := field.OtherMediaType(r); mediaType != "" {
		if rt, err = p.routeOfBody(); err != nil {
			return err
		}
		if rt != nil && rt.BodyType == mediaType {
			rq.Input.Data, err = field.ReadBinaryBody(w, r, maxBytes)
			return err
		}
	}
	var text []byte
	rq.Input.Data, text, err = field.ReadBody(w, r, maxBytes, single...)
	p.dryRunInBody = field.DryRunInJSON(text, rq.Input.Data)
	if err != nil && rq.Input.Data != nil {
		return p.checkSizesForRoute()
	}
	return err
}

// checkSizesForRoute checks a body that exceeds the usual size limits again, with the long texts
// that its route allows. Bodies within the usual limits are decoded without a route.
func (p *pipeline) checkSizesForRoute() error {
	rt, err := p.routeOfBody()
	switch {
	case err != nil:
		return err
	case rt == nil:
		return field.CheckSizes(p.rq.Input.Data)
	}
	return field.CheckSizes(p.rq.Input.Data, rt.LongTexts...)
}

// adviseOfUnreadInput warns of parameters that the HTTP method does not read: those in the body of
// a DELETE, and those in the query of a write. Vault ignores them too, but a lost parameter must
// not go unnoticed.
func adviseOfUnreadInput(rq *request.Context, rt *request.Route, fields engine.Fields) {
	r := rq.Input.HTTP
	switch r.Method {
	case http.MethodDelete:
		if r.ContentLength > int64(len("null\n")) { // clients send null or {} for no parameters
			rq.Advise("The body was ignored: a DELETE takes its parameters from the query")
		}
	case http.MethodPost, http.MethodPut, http.MethodPatch:
		var unread []string
		for name := range queryOf(r) { // order: the names are sorted below
			if _, read := rq.Input.Data[name]; !read && fields[name] != 0 && name != "dry_run" {
				unread = append(unread, name)
			}
		}
		slices.Sort(unread)
		if len(unread) > 0 && !rt.Has(request.Streamed) {
			rq.Advise("The query's %s had no effect: a write takes its parameters from the body",
				request.ListNames(unread))
		}
	}
}

func readWrapTTL(rq *request.Context) error {
	v := rq.Input.Header("X-Vault-Wrap-Ttl")
	if v == "" {
		return nil
	}
	var err error
	rq.Input.WrapTTL, err = field.ParseDuration(v)
	if err == nil && rq.Input.WrapTTL < 0 {
		err = errors.New("requested wrap ttl cannot be negative")
	}
	if err == nil && rq.Input.WrapTTL > fsm.MaxWrapTTL {
		err = fmt.Errorf("requested wrap ttl is too long: at most %s is allowed", fsm.MaxWrapTTL)
	}
	if err != nil {
		return apierror.BadRequest("error parsing X-Vault-Wrap-TTL header: %.200v", err)
	}
	// Wrapped responses occupy shared storage until they are unwrapped or expire, so cap the TTL.
	rq.Input.WrapTTL = min(rq.Input.WrapTTL, rq.Node.MaxTTL)
	return nil
}

// parseOperation maps verb and query to an operation, and returns the rest of the query.
func parseOperation(r *http.Request) (acl.Operation, url.Values, error) {
	switch r.Method {
	case http.MethodPost, http.MethodPut:
		return acl.Update, nil, nil
	case http.MethodGet:
		return parseReadOrList(r)
	case "LIST":
		return acl.List, queryOf(r), nil
	case methodScan:
		return acl.List, scanQuery(r.URL.Query()), nil
	case http.MethodDelete:
		return acl.Delete, queryOf(r), nil
	case http.MethodHead:
		return request.Head, queryOf(r), nil
	case http.MethodPatch:
		return acl.Patch, nil, checkPatch(r)
	}
	return 0, nil, apierror.New(http.StatusMethodNotAllowed)
}

func queryOf(r *http.Request) url.Values {
	if r.URL.RawQuery == "" {
		return nil
	}
	return r.URL.Query()
}

// parseReadOrList treats a GET with list=true as a list, and one with scan=true as a scan.
func parseReadOrList(r *http.Request) (acl.Operation, url.Values, error) {
	query := queryOf(r)
	list, listErr := field.ToBool(query.Get("list"))
	scan, scanErr := field.ToBool(query.Get("scan"))
	switch {
	case listErr != nil || scanErr != nil:
		return 0, nil, apierror.New(http.StatusBadRequest)
	case scan:
		return acl.List, scanQuery(query), nil
	case !list:
		return acl.Read, query, nil
	}
	delete(query, "list")
	return acl.List, query, nil
}

func checkPatch(r *http.Request) error {
	const merge = "application/merge-patch+json"
	kind, _, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	switch {
	case err != nil:
		return apierror.BadRequest("%v", err)
	case kind != merge:
		return apierror.New(http.StatusUnsupportedMediaType,
			fmt.Sprintf("PATCH requires Content-Type of %s, provided %s", merge, kind))
	}
	return nil
}

// tokenFromHeader returns the token that r carries, "" if none.
func tokenFromHeader(r *http.Request) token.ID {
	if t := r.Header.Get("X-Vault-Token"); t != "" {
		return token.ID(t)
	}
	for _, v := range r.Header["Authorization"] {
		if t, ok := request.BearerToken(v); ok {
			return token.ID(t)
		}
	}
	return ""
}
