package httpapi

import (
	"context"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/request"
)

// newContext starts the context of a request. It ignores the cancellation of r, so that an admitted
// request always finishes: net/http also cancels when the client half-closes the connection, and
// after http_read_timeout, which a restore may outlast.
func newContext(node *request.Node, w http.ResponseWriter, r *http.Request) *request.Context {
	path := strings.TrimPrefix(r.URL.Path, "/v1/")
	return &request.Context{
		Ctx: context.WithoutCancel(r.Context()), Node: node, Path: path,
		Input: request.Input{HTTP: r, Writer: w, Path: path, Token: tokenFromHeader(r)},
		State: request.State{Staleness: -1},
	}
}

// decodeRequest decodes and validates the method, body, path and headers.
func decodeRequest(rq *request.Context, rt *request.Route) error {
	authorizeBody(rq, rt)
	if err := readData(rq, rt); err != nil {
		return err
	}
	switch {
	case !utf8.ValidString(rq.Path):
		return apierror.BadRequest("the path is not valid UTF-8")
	case !inRootNamespace(rq.Input.HTTP.Header):
		return apierror.BadRequest("X-Vault-Namespace: %q: there is only the root namespace, and nothing was done", rq.Input.HTTP.Header.Get("X-Vault-Namespace"))
	case (rq.Op == acl.Update || rq.Op == acl.Patch) && strings.HasSuffix(rq.Path, "/") && !rt.TakesPrefix():
		return apierror.BadRequest("cannot write to a path ending in '/'")
	case rq.Op == acl.Update, rq.Op == acl.Patch:
		rq.Path = strings.TrimRight(rq.Path, "/") // policies see the prefix without the slash
	}
	if rq.Input.Path = rq.Path; rt != nil && rt.Canonicalize != nil {
		rq.CanonicalizeSystemPath()
	}
	if err := checkConsistencyHeader(rq, rt); err != nil {
		return err
	}
	return readWrapTTL(rq)
}

// readData sets the operation and reads the body or the query.
func readData(rq *request.Context, rt *request.Route) (err error) {
	var query url.Values
	if rq.Op, query, err = parseOperation(rq.Input.HTTP); err != nil {
		return err
	}
	switch {
	case rt != nil && rt.Streamed && rq.Op == acl.Update: // the handler reads the body
	case rq.Op == acl.Update, rq.Op == acl.Patch:
		var single []string
		if rt != nil {
			single = rt.SingleFields
		}
		rq.Input.Data, err = field.ReadBody(rq.Input.Writer, rq.Input.HTTP, request.ListenerOf(rq.Ctx).BodyLimit(), single...)
		if rt != nil && rt.ReadsByPost && rq.Op == acl.Update {
			rq.Op = acl.Read
		}
	case len(query) > 0:
		rq.Input.Data, err = field.ReadQuery(query)
	}
	return err
}

// inRootNamespace reports whether a request addresses the root namespace, the only one in Grove.
// Ignoring the header would put data meant for another namespace into the shared one.
func inRootNamespace(h http.Header) bool {
	for _, name := range h["X-Vault-Namespace"] {
		if name = strings.Trim(name, "/ "); name != "" && name != "root" {
			return false
		}
	}
	return true
}

func readWrapTTL(rq *request.Context) error {
	v := rq.Input.HTTP.Header.Get("X-Vault-Wrap-TTL")
	if v == "" {
		return nil
	}
	var err error
	if rq.Input.WrapTTL, err = field.ParseDuration(v); err == nil && rq.Input.WrapTTL < 0 {
		err = errors.New("requested wrap ttl cannot be negative")
	}
	if err == nil && rq.Input.WrapTTL > fsm.MaxWrapTTL {
		err = fmt.Errorf("requested wrap ttl is too long: at most %s is allowed", fsm.MaxWrapTTL)
	}
	if err != nil {
		return apierror.BadRequest("error parsing X-Vault-Wrap-TTL header: %v", err)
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

// parseReadOrList treats a GET with list=true as a list.
func parseReadOrList(r *http.Request) (acl.Operation, url.Values, error) {
	query := queryOf(r)
	v := query.Get("list")
	if v == "" {
		return acl.Read, query, nil
	}
	on, err := strconv.ParseBool(v)
	switch {
	case err != nil:
		return 0, nil, apierror.New(http.StatusBadRequest)
	case !on:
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
		return apierror.New(http.StatusUnsupportedMediaType, fmt.Sprintf("PATCH requires Content-Type of %s, provided %s", merge, kind))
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
