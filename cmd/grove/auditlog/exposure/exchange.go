package exposure

import (
	"net/http"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/auditlog"
	"github.com/tokengrove/grove/engine/audit"
)

// exchange is a request with its response, if the files have one.
type exchange struct {
	*audit.Request
	entry    *audit.Entry
	response audit.Response
	outcome  audit.Outcome
	time     time.Time
	device   string
	route    string // the path within the mount
}

func decodeExchange(record []byte) (*exchange, error) {
	e, err := auditlog.Decode(record)
	if err != nil {
		return nil, err
	}
	x := &exchange{Request: e.Request, entry: e, outcome: auditlog.Outcome(e)}
	x.route = strings.TrimPrefix(x.Path, x.Point)
	x.time = auditlog.ParseTime([]byte(e.Time))
	if e.Response != nil {
		x.response = *e.Response
	}
	if e.Trail != nil {
		x.device = e.Trail.Device
	}
	return x, nil
}

func (x *exchange) reads() bool { return x.Operation == "read" }

func (x *exchange) writes() bool {
	switch x.Operation {
	case "create", "update", "patch", "delete":
		return !x.outcome.DryRun && !x.outcome.Replayed
	}
	return false
}

func (x *exchange) succeeded() bool { return x.outcome.Status/100 == 2 }

// failed reports that the request has certainly revealed and changed nothing. A write with a server error
// may have been applied, and a batch of the transit engine has results beside its errors.
func (x *exchange) failed() bool {
	return x.outcome.Status >= http.StatusMultipleChoices && x.response.Data["batch_results"] == nil &&
		(x.outcome.Status < http.StatusInternalServerError || !x.writes())
}

// text returns a field of the request, which may be hashed.
func (x *exchange) text(field string) string {
	text, _ := x.Data[field].(string)
	return text
}

// pathField returns a path that devices record in clear, or "".
func (x *exchange) pathField(field string) string {
	if isHashed(x.text(field)) {
		return ""
	}
	return strings.TrimPrefix(x.text(field), "/")
}
