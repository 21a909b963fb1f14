package gatewayapi

import (
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/sysapi"
)

// Bounds of one check.
const (
	maxQuestions = 100
	maxPath      = 8 << 10
	maxRequestID = 255
	// maxAuditedPath is the number of characters that an audit record keeps of an invalid path.
	maxAuditedPath = 1 << 10
)

var capabilities = map[string]policy.Capability{
	"create": policy.Create, "read": policy.Read, "update": policy.Update, "patch": policy.Patch,
	"delete": policy.Delete, "list": policy.List, "sudo": policy.Sudo,
}

var checkFields = engine.Fields{
	"path": engine.Text, "capability": engine.Text, "charge": engine.Boolean, "cost": engine.Integer,
	"request_id": engine.Text, "client_address": engine.Text, "gateway": engine.Text,
}

// question asks for one capability on one path, and holds the answer.
type question struct {
	Path       string `json:"path"`
	Capability string `json:"capability"`
	Allowed    bool   `json:"allowed"`

	aliases []string // the other paths that a server may take Path for
}

// Grants returns the answer of sys/grove/authorize for a valid token with the policies of rec.
func Grants(rq *request.Context, rec *token.Record, capability, path string) bool {
	q := question{Path: path, Capability: capability}
	return q.grantedTo(rq, rec)
}

// CheckQuestion refuses an unknown capability, and a path that is not in canonical form.
func CheckQuestion(capability, path string) error {
	if err := checkPath(path); err != nil {
		return apierror.BadRequest("path %.64q %v: want a path such as app/shop/orders/7", path, err)
	}
	if capabilities[capability] == 0 {
		return apierror.BadRequest("capability %.64q: want create, read, update, patch, delete, list or sudo", capability)
	}
	return nil
}

// grantedTo evaluates the policies of rec for the path and its aliases.
func (q *question) grantedTo(rq *request.Context, rec *token.Record) bool {
	capability := capabilities[q.Capability]
	for _, alias := range q.aliases {
		if !grantsPath(rq, rec, capability, alias) {
			return false
		}
	}
	return grantsPath(rq, rec, capability, q.Path)
}

// grantsPath evaluates the policies of rec. The server of an external resource may ignore case, so
// the rules must also allow its path if case is ignored.
func grantsPath(rq *request.Context, rec *token.Record, capability policy.Capability, path string) bool {
	if !strings.HasPrefix(path, acl.ExternalPrefix) {
		path, anyCase := sysapi.PolicyPath(rq, path)
		return rq.Node.TokenACL(rec, anyCase).Grants(capability, path)
	}
	rules := rq.Node.TokenACL(rec, 0)
	if !rules.Grants(capability, path) {
		return false
	}
	folded := strings.Map(foldCase, path)
	if folded == path && !rules.HasUpperCase() {
		return true
	}
	rules = rq.Node.TokenACL(rec, 1)
	return rules.Grants(capability, folded) && rules.Grants(capability, strings.ToLower(path))
}

// foldCase returns r in lower case. It also maps the dotless i and the long s to ASCII, as a server
// does that compares in upper case.
func foldCase(r rune) rune {
	if upper := unicode.ToUpper(r); upper < utf8.RuneSelf {
		r = upper
	}
	return unicode.ToLower(r)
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
	c.charge, c.requestID, c.gatewayName = fields.Boolean("charge"), fields.Text("request_id"), fields.Text("gateway")
	switch {
	case len(unknown) > 0:
		return apierror.BadRequest("unknown field %.64q: want path and capability or questions, and charge, cost, request_id, client_address, gateway", unknown[0])
	case rq.Op == acl.Update && rq.Input.HTTP.URL.RawQuery != "":
		return apierror.BadRequest("a POST takes its fields in the body, not in the query")
	case rq.Input.WrapTTL > 0:
		return apierror.BadRequest("header X-Vault-Wrap-TTL: a decision cannot be wrapped")
	case c.charge && c.requestID == "" && rq.Input.HTTP.Header["Idempotency-Key"] != nil:
		return errIdempotencyKey
	case len(c.requestID) > maxRequestID || len(c.gatewayName) > maxName:
		return apierror.BadRequest("request_id has at most %d bytes, and gateway at most %d", maxRequestID, maxName)
	}
	if text := fields.Text("client_address"); text != "" {
		if c.client = parseAddress(text); !c.client.IsValid() {
			return apierror.BadRequest("client_address %.64q is not an IP address", text)
		}
	}
	if err := c.readCost(fields); err != nil {
		return err
	}
	return c.readQuestions(list, fields)
}

func (c *Check) readQuestions(list any, fields engine.Values) error {
	if list == nil {
		return c.addQuestion(fields)
	}
	items, _ := list.([]any)
	if len(items) == 0 || len(items) > maxQuestions || fields.Has("path") || fields.Has("capability") {
		return apierror.BadRequest("send either path and capability, or questions as a list of 1 to %d objects", maxQuestions)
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
	if err := CheckQuestion(q.Capability, q.Path); err != nil {
		return err
	}
	c.questions = append(c.questions, q)
	return nil
}

// checkPath refuses a policy path that is not in canonical form. A trailing slash is allowed.
func checkPath(path string) error {
	switch {
	case path == "":
		return errors.New("is empty")
	case len(path) > maxPath:
		return fmt.Errorf("has more than %d bytes", maxPath)
	case !utf8.ValidString(path) || strings.ContainsFunc(path, unicode.IsControl):
		return errors.New("has a control character or invalid UTF-8")
	}
	for segment := range strings.SplitSeq(strings.TrimSuffix(path, "/"), "/") {
		if segment == "" || segment == "." || segment == ".." {
			return errors.New("has an empty segment or a dot segment")
		}
	}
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
