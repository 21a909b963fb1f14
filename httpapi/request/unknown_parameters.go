package request

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// Strict makes an operation refuse unknown parameters. If a misspelled "filter" were ignored, the
// request would select all tokens.
func (op Operation) Strict() Operation {
	return op.Guarded(func(rq *Context) error { return CheckParameters(rq, op.Fields) })
}

// CheckParameters refuses unknown parameters. In the query of a POST or PUT, it refuses all
// parameters except dry_run.
func CheckParameters(rq *Context, allowed engine.Fields) error {
	query := rq.Input.HTTP.URL.Query()
	delete(query, "dry_run")
	switch method, unknown := rq.Input.HTTP.Method, rq.IgnoredFields; {
	case (method == http.MethodPost || method == http.MethodPut) && len(query) > 0:
		return apierror.BadRequest("only dry_run is allowed in the query: send the other parameters in the body")
	case len(unknown) > 0:
		return apierror.BadRequest("unknown parameter %.64q; allowed: %s",
			unknown[0], cmp.Or(strings.Join(slices.Sorted(maps.Keys(allowed)), ", "), "none"))
	}
	return nil
}
