package explorer

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"
)

const incidentsPath = "sys/grove/incidents/"

// containmentStep declares a source stolen, at times while one of its tokens waits for a secret.
func containmentStep(g *theftGenerator) theftStep {
	by := pick(g.generator, "method", "path", "owner", "accessor", "token")
	name := g.credential(func(c *credential) bool {
		isMaker := slices.ContainsFunc(g.t.credentials, func(made *credential) bool { return made.maker == c })
		return c == g.t.credentials[0] || isMaker && g.t.canName(c, by)
	})
	text, first, waits, purges := "is contained by its "+by, "", g.percent(20), g.percent(70)
	if g.percent(35) {
		first = g.credential(func(*credential) bool { return true })
		text += ", since just before " + first
	}
	return stepWith(name, text, func(t *theft, c *credential) {
		if t.incident != nil {
			return
		}
		i, body := t.sourceAt(c, by)
		if made := t.named[first]; made != nil {
			i.since = made.made.Add(-time.Millisecond)
			body["since"] = i.since.Format(time.RFC3339Nano)
		}
		i.name = fmt.Sprint("step-", t.w.stepNumber)
		if purges {
			t.purgeDead()
		}
		t.checkShown(i, body)
		contain := func() { t.w.mustAdminister(post(incidentsPath+i.name, body)); t.incident = i; t.noteAccounts() }
		if waits && c.canAct() && !c.isOver(t.w.now) && i.covers(c, t.w.now) {
			t.judge("open wait", c, isContained, t.w.holdWait(&key{value: c.secret()}, contain))
		}
		if t.incident == nil {
			contain()
		}
		t.checkAll()
	})
}

// canName reports whether a field of a request can name c as a source.
func (t *theft) canName(c *credential, field string) bool {
	switch field {
	case "method":
		return c.method != ""
	case "path":
		return c.method != "" || c.path == relayWay.call.path || c.path == serviceWay.call.path && c.kind != wrappingToken
	case "owner":
		return t.presentOwner(c) != nil
	case "accessor":
		return c.id != "" && (c.kind == serviceToken || c.kind == secretID)
	}
	return c.canAct() && !c.isOver(t.w.now)
}

// sourceAt returns the incident that starts at c, and its fields.
func (t *theft) sourceAt(c *credential, field string) (*incident, object) {
	for !t.canName(c, field) && c.maker != nil {
		c = c.maker
	}
	switch {
	case field == "method" || !t.canName(c, field):
		return &incident{method: c.method}, object{"method": t.pathOf(c.method)}
	case field == "path":
		return &incident{path: c.path}, object{field: t.presentPath(c.path)}
	case field == "owner":
		return t.incidentOf(t.presentOwner(c)), object{field: t.presentOwner(c).id}
	case field == "accessor":
		return &incident{start: c}, object{field: c.id}
	}
	return &incident{start: c}, object{field: c.secret()}
}

func sparingStep(g *theftGenerator) theftStep {
	name := g.credential(func(c *credential) bool {
		return g.t.canName(c, "accessor") && g.t.verdict(c, g.t.w.now) == isContained
	})
	return stepWith(name, "is spared", func(t *theft, c *credential) {
		if t.incident != nil && t.w.administer(post(incidentsPath+t.incident.name, object{"spare": []string{c.id}})) {
			t.incident.spared = []*credential{c}
			t.w.tally.count("spare", admitted, true)
			t.checkShown(t.incident, object{"incident": t.incident.name})
		}
	})
}

func endingStep(*theftGenerator) theftStep {
	return theftStep{text: "the incident is ended", play: func(t *theft) {
		if t.incident == nil {
			return
		}
		r := t.w.mustAdminister(post(incidentsPath+t.incident.name+"/end", object{}))
		if !r.contains(`"state":"ended"`) {
			t.w.fail("the ending does not finish", "%s", r.body)
		}
		t.end(t.w.now)
		if t.incident.ended = true; t.incident.start != nil {
			t.forgetLocksOfSource()
		}
		t.checkAll()
		t.checkReport()
	}}
}

func releaseStep(*theftGenerator) theftStep {
	return theftStep{text: "the incident is released", play: func(t *theft) {
		if t.incident == nil {
			return
		}
		t.w.mustAdminister(post(incidentsPath+t.incident.name+"/release", object{}))
		if t.incident.ended {
			t.end(t.w.now) // of what the source has issued meanwhile
		}
		t.incident = nil
		t.checkAll()
	}}
}

func rewritingStep(g *theftGenerator) theftStep {
	l := pick(g.generator, allLoot...)
	return theftStep{text: "the administrator changes " + l.name, play: func(t *theft) {
		t.w.mustAdminister(post(l.path, object{"data": object{"value": fmt.Sprint("value-", t.w.stepNumber)}}))
		t.rewritten[l.name] = t.w.now
	}}
}

// methodEndingStep does what an operator tries first, which leaves the orphans alive.
func methodEndingStep(g *theftGenerator) theftStep {
	a := pick(g.generator, g.accounts...)
	request := call{method: "PUT", path: "sys/leases/revoke-prefix/auth/" + a.mount}
	if a.mount != "approle" && g.percent(50) {
		request = call{method: "DELETE", path: "sys/auth/" + a.mount}
	}
	return theftStep{text: "the administrator sends " + request.method + " " + request.path, play: func(t *theft) {
		if t.moved[a.mount] == "" { // an incident would have to name each path of a disabled one
			t.w.mustAdminister(request)
			t.endLoginsAt(a.mount)
		}
	}}
}

func (t *theft) endLoginsAt(mount string) {
	for _, c := range t.credentials {
		c.gone = c.gone || c.method == mount || c.kind == wrappingToken && strings.HasPrefix(c.path, "auth/"+mount+"/")
	}
}

func waitingStep(*theftGenerator) theftStep {
	return theftStep{text: "the short-lived tokens expire", play: func(t *theft) {
		if t.w.now.Sub(t.began) < loginTTL/2 {
			t.w.advance(shortTTL + time.Minute)
			t.purgeDead()
		}
	}}
}

func restartStep(*theftGenerator) theftStep {
	return theftStep{text: "the node restarts from a snapshot", play: func(t *theft) {
		t.purgeDead()
		n := t.w.node
		s, err := stateOf(n.machine)
		n.check(err)
		n.install(n.load(s))
		t.checkAll()
	}}
}

// purgeDead removes the ended tokens from the state, as the leader does.
func (t *theft) purgeDead() {
	const limit = 1000
	n := t.w.node
	_, err := n.Propose(n.t.Context(), &fsm.ExpireTokens{Limit: limit})
	n.check(err)
	for range 2 { // the first purge may only begin
		dead := n.machine.Tokens().PendingDeaths(limit)
		_, err := n.Propose(n.t.Context(), &fsm.PurgeDead{After: dead.After, Steps: dead.Steps})
		n.check(err)
	}
}
