package gatewayapi

import (
	"cmp"
	"net/http"
	"net/netip"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/internal/policycheck"
	"github.com/tokengrove/grove/httpapi/request"
)

// Bounds of one check.
const (
	maxQuestions = 1000
	maxRequestID = 255
	// maxAuditedPath is the number of characters that an audit record keeps of an invalid path.
	maxAuditedPath = 1 << 10
)

var checkFields = engine.Fields{
	"path": engine.Text, "capability": engine.Text, "charge": engine.Boolean, "cost": engine.Integer,
	"request_id": engine.Text, "client_address": engine.Text, "gateway": engine.Text,
	"client_certificate": engine.Text, "audience": engine.Text, namespaceField: engine.Text,
}

// question asks for one capability on one path, and holds the answer.
type question struct {
	Path       string `json:"path"`
	Capability string `json:"capability"`
	Allowed    bool   `json:"allowed"`

	aliases []string           // the other paths that a server may take Path for
	answer  policycheck.Answer // for the caller and Path
}

// grantedTo evaluates the policies of rec for the path and its aliases.
func (q *question) grantedTo(rq *request.Context, rec *token.Record) bool {
	return policycheck.Grants(rq, rec, q.Capability, q.Path) && q.aliasesGrantedTo(rq, rec)
}

// decide answers the question for the caller.
func (q *question) decide(rq *request.Context) {
	q.answer = policycheck.Ask(rq, &rq.Caller, q.Capability, q.Path)
	q.Allowed = q.answer.Granted && q.aliasesGrantedTo(rq, &rq.Caller)
}

func (q *question) aliasesGrantedTo(rq *request.Context, rec *token.Record) bool {
	for _, alias := range q.aliases {
		if !policycheck.Grants(rq, rec, q.Capability, alias) {
			return false
		}
	}
	return true
}

// ReadFields takes the questions and options of a service from the decoded query or body.
func (c *Check) ReadFields() error {
	rq := c.rq
	if rq.Op != acl.Read && rq.Op != acl.Update {
		return apierror.New(http.StatusMethodNotAllowed, "use GET or POST")
	}
	list := rq.Input.Data["questions"]
	delete(rq.Input.Data, "questions")
	fields, unknown, _, err := field.Decode(checkFields, rq.Input.Data, nil)
	if err != nil {
		return err
	}
	c.charge = wantsCharge(rq.Input.Data["charge"], fields)
	c.requestID, c.gatewayName = fields.Text("request_id"), fields.Text("gateway")
	c.namespace = fields.Text(namespaceField)
	switch {
	case len(unknown) > 0:
		return apierror.BadRequest("unknown field %.64q: want path and capability or questions, and charge, cost, "+
			"request_id, client_address, client_certificate, audience, gateway, namespace", unknown[0])
	case rq.Op == acl.Update && rq.Input.HTTP.URL.RawQuery != "":
		return apierror.BadRequest("a POST takes its fields in the body, not in the query")
	case rq.Input.WrapTTL > 0:
		return apierror.BadRequest("header X-Vault-Wrap-TTL: a decision cannot be wrapped")
	case len(c.requestID) > maxRequestID || len(c.gatewayName) > maxName:
		return apierror.BadRequest("request_id has at most %d bytes, and gateway at most %d", maxRequestID, maxName)
	}
	if text := fields.Text("client_address"); text != "" {
		if c.client = parseAddress(text); !c.client.IsValid() {
			return apierror.BadRequest("client_address %.64q is not an IP address", text)
		}
	}
	if err := cmp.Or(c.readCost(fields), c.readConstraints(fields)); err != nil {
		return err
	}
	return c.readQuestions(list, fields)
}

// wantsCharge returns the field "charge", which is true unless the request says false. sent is its
// raw value, because the decoder turns null and an empty text into false.
func wantsCharge(sent any, fields engine.Values) bool {
	return sent == nil || sent == "" || fields.Boolean("charge")
}

func (c *Check) readQuestions(list any, fields engine.Values) error {
	if list == nil {
		return c.addQuestion(fields)
	}
	items, _ := list.([]any)
	if len(items) == 0 || len(items) > maxQuestions || fields.Has("path") || fields.Has("capability") {
		return apierror.BadRequest("send either path and capability, or questions as a list of 1 to %d objects",
			maxQuestions)
	}
	for i, item := range items {
		object, _ := item.(map[string]any)
		if len(object) != 2 {
			return apierror.BadRequest("question %d: want an object with only path and capability", i+1)
		}
		if err := c.addQuestion(object); err != nil {
			return apierror.BadRequest("question %d: %v", i+1, err)
		}
	}
	return nil
}

func (c *Check) addQuestion(fields engine.Values) error {
	q := question{Path: fields.Text("path"), Capability: fields.Text("capability")}
	if err := policycheck.Validate(q.Capability, q.Path); err != nil {
		return err
	}
	c.questions = append(c.questions, q)
	return nil
}

// parseAddress parses an IP address with or without a port. The result is zero for any other text.
func parseAddress(text string) netip.Addr {
	addr, err := netip.ParseAddr(text)
	if err != nil {
		withPort, _ := netip.ParseAddrPort(text)
		addr = withPort.Addr()
	}
	return addr.WithZone("")
}
