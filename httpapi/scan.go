package httpapi

import (
	"net/http"
	"net/url"

	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/request"
)

// methodScan is OpenBao's method for a list of all depths. In Grove a scan is a list with the field
// "scan", so policies, quotas and audit devices treat it like any other list.
const methodScan = "SCAN"

// scanQuery returns the query of the list that a scan stands for. It drops "recursive", a synonym of
// "scan", so that a policy cannot check one of the two while the handler uses the other.
func scanQuery(query url.Values) url.Values {
	query.Del("list")
	query.Del("recursive")
	query.Set("scan", "true")
	return query
}

var errNoScan = apierror.New(http.StatusMethodNotAllowed,
	apierror.Multi("unsupported operation: only the folders of KV mounts and sys/namespaces can be scanned; list this path instead"))

// checkScan refuses a scan at a route that cannot list recursively. The client would otherwise
// mistake the top level for the whole content.
func checkScan(rq *request.Context, op *request.Operation) error {
	if rq.Op != acl.List || op.Fields["scan"] != 0 {
		return nil
	}
	if scan, _ := field.ToBool(rq.Input.Data["scan"]); scan {
		return errNoScan
	}
	return nil
}
