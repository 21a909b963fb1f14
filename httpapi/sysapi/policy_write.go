package sysapi

import (
	"cmp"
	"encoding/base64"
	"slices"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// policyOptionFields are OpenBao's fields for the expiry and the check-and-set of a policy.
var policyOptionFields = engine.Fields{
	"ttl": engine.Seconds, "expiration": engine.Text, "cas": engine.Integer, "cas_required": engine.Boolean,
}

var policyOptions = request.Feature{
	Name: "the expiry and check-and-set of policies", Plural: true, Since: fsm.PolicyOptionsVersion,
}

// policyWrite declares the write of a policy and its dry run. text returns the policy's text.
func policyWrite(fields engine.Fields, text func(*request.Context) string) request.Operation {
	decode := func(rq *request.Context) (*fsm.PutPolicy, error) { return decodePolicy(rq, text(rq)) }
	return request.Write(fields.With(policyOptionFields), request.With(decode, writePolicy)).
		WithPreview(request.With(decode, previewPolicy))
}

func policyText(rq *request.Context) string { return rq.Fields.Text("policy") }

// oldPolicyText also accepts the deprecated field "rules".
func oldPolicyText(rq *request.Context) string {
	if text := policyText(rq); text != "" {
		return text
	}
	rq.Warn("'rules' is deprecated, please use 'policy' instead")
	return rq.Fields.Text("rules")
}

func decodePolicy(rq *request.Context, text string) (*fsm.PutPolicy, error) {
	name := policyName(rq)
	if name != rq.Fields.Text("name") {
		rq.Warn("policy name was converted to %s", name)
	}
	if text == "" {
		return nil, apierror.BadRequest("'policy' parameter not supplied or empty")
	}
	if b, err := base64.StdEncoding.DecodeString(text); err == nil {
		text = string(b)
	}
	if err := rq.Pacer().AwaitTurnToParse(len(text)); err != nil {
		return nil, err
	}
	p, err := acl.ParseDraft(name, text)
	switch {
	case err != nil:
		return nil, apierror.BadRequest("failed to parse policy: %v", err)
	case slices.Contains(request.UnassignablePolicies, name):
		return nil, apierror.BadRequest("cannot update %q policy", name)
	case len(name) > request.MaxNameBytes:
		return nil, apierror.BadRequest("field name: at most %d bytes are allowed", request.MaxNameBytes)
	}
	if p.Text != text {
		rq.Warn("the policy is stored with mended line ends or without its byte order mark, and all its rules apply, " +
			"also those after a comment: save the file with LF, so that it equals the stored text")
	}
	if err := activateTemplates(rq, &p); err != nil {
		return nil, err
	}
	warnings, err := acl.Review(rq.Scope().LintAPI(), &p)
	if err := cmp.Or(acl.CheckRestrictions(&p), err); err != nil {
		return nil, apierror.BadRequest("%v", err)
	}
	rq.Warnings = append(rq.Warnings, warnings...)
	acl.ToClusterTime(rq.Clock().Calendar(), &p)
	grantSnapshotRead(rq, &p)
	c := &fsm.PutPolicy{Caller: rq.CommandCaller(), Policy: p}
	return c, decodePolicyOptions(rq, c)
}

// decodePolicyOptions takes the zero values, which clients send unasked, for no expiration.
func decodePolicyOptions(rq *request.Context, c *fsm.PutPolicy) error {
	f := rq.Fields
	c.TTL, c.Policy.CASRequired = f.Seconds("ttl"), f.Boolean("cas_required")
	if sent := rq.Input.Data["cas"]; sent != nil {
		c.CAS = new(int64(f.Integer("cas")))
	}
	switch text := f.Text("expiration"); {
	case text == "" || text == time.Time{}.Format(time.RFC3339):
	case c.TTL > 0:
		return apierror.BadRequest("cannot supply both 'expiration' and 'ttl' for policies")
	default:
		date, err := acl.ParseExpiration(text)
		if err != nil {
			return apierror.BadRequest("field expiration: %v", err)
		}
		c.Policy.Expiration = rq.Clock().Calendar().InstantOfDate(date)
	}
	if c.UsesOptions() {
		return policyOptions.Check(rq.Node)
	}
	return nil
}

// checkPolicyOptions returns the error that the expiry or the check-and-set of c would cause now.
func checkPolicyOptions(rq *request.Context, c *fsm.PutPolicy) (err error) {
	rq.Scope().View(func(v fsm.ScopeView) { err = v.CheckPolicy(c, rq.State.Now) })
	return err
}

func writePolicy(rq *request.Context, c *fsm.PutPolicy) (*wire.Response, error) {
	old, _ := findPolicy(rq) // a missing policy has no templates and no expiration
	if err := rq.Commit(c); err != nil {
		return nil, err
	}
	name := request.QuoteName(c.Policy.Name)
	if advice := acl.RootAdvice(&c.Policy); advice != "" {
		rq.Advise("%s", advice)
	}
	if old.HasInactiveTemplates() && c.Policy.Templates != nil {
		rq.Advise("The templates of policy %s matched nothing until now, and apply from now on", name)
	}
	if old.Expiration != 0 && c.PolicyAt(rq.State.Now).Expiration == 0 {
		rq.Advise("Policy %s no longer expires, because this write had neither ttl nor expiration", name)
	}
	return nil, nil
}
