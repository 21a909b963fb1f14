package explorer

import (
	"encoding/json"
	"net/url"
	"slices"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/auditlog"
	"github.com/tokengrove/grove/cmd/grove/auditlog/exposure"
	fsmtoken "github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// judge fails if the server has admitted what the model refuses, and returns wasAdmitted.
func (t *theft) judge(what string, c *credential, why reason, wasAdmitted bool) bool {
	return t.w.judge(what, &key{name: c.name + " (" + string(c.kind) + ")"}, why, wasAdmitted)
}

// require is judge for a request that every working credential of that kind may send.
func (t *theft) require(what string, c *credential, why reason, r *reply, wasAdmitted bool) bool {
	if why == admitted && !wasAdmitted {
		t.failStopped(c, r)
	}
	return t.judge(what, c, why, wasAdmitted)
}

func (t *theft) failStopped(c *credential, r *reply) {
	t.w.fail("a bystander's "+string(c.kind)+" has stopped", "%s gets %d %.300s", c.name, r.status, r.body)
}

// checkChanged tries the credentials that are new, or whose verdict has changed.
func (t *theft) checkChanged() {
	t.tick()
	for _, c := range t.credentials {
		if t.verdict(c, t.w.now) != c.lastJudged {
			t.try(c)
		}
	}
}

// checkAll tries every credential.
func (t *theft) checkAll() {
	t.tick()
	t.w.outcome += " " // keeps the checks out of the transcript
	for _, c := range t.credentials {
		t.try(c)
	}
	t.checkLocks()
}

// finish spends the wrapping tokens, which no earlier check can do, and returns the finding of the run.
func (t *theft) finish() *finding {
	for _, c := range t.credentials {
		if c.kind == wrappingToken {
			t.unwrap(c)
		}
	}
	t.checkChanged()
	return t.w.finish()
}

// try presents a credential. A containment is reversible, so it ends no lease and revokes no certificate.
func (t *theft) try(c *credential) {
	why := t.verdict(c, t.w.now)
	if why == unjudged || len(c.secrets) == 0 {
		return
	}
	outside := refuseIf(why == wasEnded, wasEnded)
	switch c.kind {
	case serviceToken, batchToken:
		t.tryToken(c, why)
	case wrappingToken:
		if why != admitted {
			t.unwrap(c)
			t.judge("unwrap for another", c, why, t.w.administer(post("sys/wrapping/unwrap", object{"token": c.secret()})))
		}
	case x509Certificate, sshCertificate:
		mount, _, _ := strings.Cut(c.path, "/")
		r := t.w.mustAdminister(get(mount + "/cert/" + c.id))
		t.require("status: "+string(c.kind), c, outside, r, r.envelope().Data.RevocationTime == 0)
	case leasedSecret:
		r := t.w.send(post("sys/leases/lookup", object{"lease_id": c.id}).as(root))
		t.require("look up a lease", c, outside, r, r.ok())
	case signedJWT:
		r, active := t.introspect(c.secret())
		t.require("introspection of a JWT", c, why, r, active)
	}
	if c.kind == secretID || c.kind == x509Certificate {
		if token := t.loginWith(c); token != nil {
			t.w.mustAdminister(post("auth/token/revoke", object{"token": token.secret()}))
		}
	}
	c.lastJudged = why
}

func (t *theft) introspect(secret string) (r *reply, active bool) {
	r = t.w.mustAdminister(postForm(introspectionPath, url.Values{"token": {secret}, "client_certificate": {t.w.connection().pem}}))
	return r, r.contains(`"active":true`)
}

// tryToken looks up each key of a token. A token that has just stopped visits all entrances, and a new or
// released one visits one of them.
func (t *theft) tryToken(c *credential, why reason) {
	for _, secret := range c.secrets {
		r := t.w.send(get("auth/token/lookup-self").as(secret))
		t.require("lookup", c, why, r, r.ok())
	}
	if why == c.lastJudged {
		return
	}
	secret := c.secrets[t.w.stepNumber%len(c.secrets)]
	for i, e := range entrances {
		if why == admitted && i != t.w.stepNumber%len(entrances) {
			continue
		}
		if t.judge(e.name, c, why, e.admits(t.w, secret, access{needs: e.targets[0]})) && e.targets[0] == useSecrets {
			t.reads = append(t.reads, secretRead{"secret/" + teamSecret, c, t.w.now, t.w.now})
		}
	}
	if why == admitted {
		return
	}
	_, active := t.introspect(secret)
	t.judge("introspection", c, why, active)
	t.judge("renew", c, why, t.w.send(post("auth/token/renew-self", object{}).as(secret)).ok())
	if c.repeatable != nil {
		t.judge("repeat", c, why, t.w.send(*c.repeatable).ok())
	}
	if t.incident != nil {
		release := post(incidentsPath+t.incident.name+"/release", object{})
		t.judge("release the incident", c, why, t.w.send(release.as(secret)).ok())
	}
}

// shown is the answer of sys/grove/descendants.
type shown struct {
	Source      struct{ Selector fsmtoken.Source }
	Credentials []struct{ Name string }
	Undecided   []struct{ Name string }
	BeyondReach []struct{ Kind string } `json:"beyond_reach"`
}

// checkShown requires that the server lists the thief's stored credentials, and nobody else's.
func (t *theft) checkShown(i *incident, source object) shown {
	var answer struct{ Data shown }
	r := t.w.mustAdminister(post("sys/grove/descendants", apitest.Merged(source, object{"limit": 1000})))
	t.w.node.check(json.Unmarshal(r.body, &answer))
	names := map[string]bool{}
	for _, c := range answer.Data.Credentials { // the SSH engine prints serial numbers without colons
		names[c.Name], names[strings.ReplaceAll(c.Name, ":", "")] = true, true
	}
	undecided := map[string]bool{}
	for _, c := range answer.Data.Undecided {
		undecided[c.Name], undecided[strings.ReplaceAll(c.Name, ":", "")] = true, true
	}
	for _, c := range t.credentials {
		listed := names[c.id]
		switch stolen := i.covers(c, t.w.now); {
		case c.kind == signedJWT:
			if stolen && !slices.Contains(answer.Data.BeyondReach, struct{ Kind string }{"jwt"}) {
				t.w.fail("show: a JWT is not named as beyond reach", "the credential is %s", c.name)
			}
		case c.id == "", undecided[c.id] && !i.isExact(c, t.w.now):
		case !listed && stolen && !c.isOver(t.w.now):
			t.w.fail("show: the thief's "+string(c.kind)+" is missing", "the credential is %s", c.name)
		case c.kind != serviceToken && !stolen && c.parent != nil && i.mayCover(c.parent, t.w.now): // it ends with its token
		case listed && !i.mayCover(c, t.w.now):
			t.w.fail("show: it has a bystander's "+string(c.kind), "the credential is %s", c.name)
		case listed && c.endedByIncident:
			t.w.fail("show: it has an ended "+string(c.kind), "the credential is %s", c.name)
		default:
			t.w.tally.count("show: "+string(c.kind), refuseIf(!stolen, outOfReach), listed)
		}
	}
	return answer.Data
}

// checkReport runs the code of `grove incident report` over the audit records of the script.
func (t *theft) checkReport() {
	source := t.checkShown(t.incident, object{"incident": t.incident.name}).Source.Selector
	report, err := exposure.Build(t.w.t.Context(), auditlog.FromBytes("records", t.records.content()),
		exposure.Query{Source: source})
	t.w.node.check(err)
	got := map[string]bool{} // like the result of exposed
	for i, s := range slices.Concat(report.Secrets, report.Changed) {
		if s.Kind == "kv" && s.Reads > 0 {
			got[s.Path] = i < len(report.Secrets)
		}
	}
	least, most := t.exposed(t.incident.mustReport), t.exposed(t.incident.mayReport)
	for path, unchanged := range least {
		if toRotate, ok := got[path]; !ok || unchanged && !toRotate {
			t.w.fail("report: a secret that the thief knows is missing", "%s; it has %v", path, got)
		}
		t.w.tally.count("report: a secret to rotate", refuseIf(!unchanged, isReplaced), got[path])
	}
	for path, toRotate := range got {
		if unchanged, ok := most[path]; !ok || toRotate && !unchanged {
			t.w.fail("report: it has a secret that the thief does not know", "%s; want %v", path, most)
		}
	}
}
