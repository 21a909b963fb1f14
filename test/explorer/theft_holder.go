package explorer

import (
	"cmp"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/httpapi/apitest"
)

// shortTTL is the lifetime of the tokens that expire within a script.
const shortTTL = 5 * time.Minute

// grant has the fields in which the responses carry credentials.
type grant struct {
	Auth struct {
		ClientToken string `json:"client_token"`
		Accessor    string
		EntityID    string `json:"entity_id"`
	}
	WrapInfo struct {
		Token, Accessor string
		WrappedAccessor string `json:"wrapped_accessor"`
	} `json:"wrap_info"`
	Data struct {
		Token, Certificate string
		Accessor           string
		SecretID           string `json:"secret_id"`
		SecretIDAccessor   string `json:"secret_id_accessor"`
		SerialNumber       string `json:"serial_number"`
		Results            [1]struct{ Accessor string }
	}
	LeaseID     string `json:"lease_id"`
	AccessToken string `json:"access_token"`
}

func (r *reply) grant() (g grant) {
	_ = json.Unmarshal(r.body, &g) // as in envelope
	return g
}

// fill gives c the ID and the secret in the response.
func (g grant) fill(c *credential) {
	d := &g.Data
	c.id = cmp.Or(g.Auth.Accessor, d.SecretIDAccessor, d.SerialNumber, g.LeaseID, d.Results[0].Accessor,
		g.WrapInfo.WrappedAccessor)
	if secret := cmp.Or(g.Auth.ClientToken, g.AccessToken, d.SecretID, d.Certificate, d.Token, d.SerialNumber,
		g.LeaseID); secret != "" {
		c.secrets = []string{secret}
	}
}

// attachment says what a new credential keeps of its maker.
type attachment int

const (
	detached   attachment = iota
	sameOwner             // an orphan
	endsWithIt            // a child, a lease or a tied certificate
)

// chosenSecret stands for a secret that the holder makes up.
const chosenSecret = "CHOSEN"

// way is a request with which a token obtains a credential.
type way struct {
	name string
	kind credentialKind
	attachment
	call call
}

func creating(route string, fields object) call {
	return post("auth/token/"+route, apitest.Merged(object{"ttl": "1h"}, fields))
}

var (
	orphanWay   = way{"an orphan", serviceToken, sameOwner, creating("create-orphan", nil)}
	serviceWay  = way{"the token of a service", serviceToken, detached, creating("create/role-service", nil)}
	childWay    = way{"a child", serviceToken, endsWithIt, creating("create", nil)}
	secretIDWay = way{"a secret ID", secretID, detached, post("auth/approle/role/robot/secret-id", object{})}
	x509Way     = way{"a certificate", x509Certificate, detached, call{path: "pki/issue/plain"}}
	relayWay    = way{"a secret ID of a movable method", secretID, detached, post("auth/relay/role/robot/secret-id", object{})}
	shortWay    = way{"a short-lived orphan", serviceToken, sameOwner,
		creating("create-orphan", object{"ttl": shortTTL.String()})}

	ways = []way{
		childWay, childWay, orphanWay, serviceWay, secretIDWay, x509Way, shortWay,
		{"a narrowed child", serviceToken, endsWithIt, creating("create", object{"deny": "app/admin/*"})},
		{"an orphan with a number of uses", serviceToken, sameOwner, creating("create-orphan", object{"num_uses": 1000})},
		{"an orphan by sudo", serviceToken, detached, creating("create", object{"no_parent": true})},
		{"the child of a role", serviceToken, endsWithIt, creating("create/role-job", nil)},
		{"an API key", serviceToken, detached, creating("create/role-key", nil)},
		{"an imported key", serviceToken, detached,
			post("sys/grove/key-import/role-service", object{"keys": []object{{"key": chosenSecret}}})},
		{"a batch child", batchToken, endsWithIt, creating("create", object{"type": "batch"})},
		{"a batch orphan", batchToken, sameOwner, creating("create-orphan", object{"type": "batch"})},
		{"a batch token of a role", batchToken, detached, creating("create/role-service", object{"type": "batch"})},
		{"a custom secret ID", secretID, detached,
			post("auth/approle/role/robot/custom-secret-id", object{"secret_id": chosenSecret})},
		{"a certificate for a CSR", x509Certificate, detached, call{path: "pki/sign/plain"}},
		{"a tied certificate", x509Certificate, endsWithIt, call{path: "pki/issue/tied"}},
		{"an SSH certificate", sshCertificate, detached, call{path: "ssh/sign/plain"}},
		{"a lease", leasedSecret, endsWithIt, get("loan/creds")},
		{"a JWT", signedJWT, endsWithIt, get("identity/oidc/token/shop")},
	}
)

// act sends a request of a holder, and records its wrapping token. It returns nil after a refusal.
func (t *theft) act(what string, by *credential, c call, d delivery) (r *reply, wrapping *credential) {
	t.tick()
	why := t.verdict(by, t.w.now)
	if why == unjudged {
		return nil, nil
	}
	if c = c.as(by.secret()); d.wrapped {
		c = c.with(apitest.WrapHeader, "1h")
	}
	if d.idempotent {
		c = c.with("Idempotency-Key", fmt.Sprint("at-", t.w.now.UnixNano()))
	}
	if r = t.w.sendAsStep(c); !t.judge(what, by, why, r.ok()) {
		return nil, nil
	}
	if d.idempotent {
		by.repeatable = &c
	}
	if info := r.grant().WrapInfo; info.Token != "" {
		wrapping = t.add(&credential{
			kind: wrappingToken, secrets: []string{info.Token}, id: info.Accessor, maker: by, owner: by.owner, path: c.path,
		})
	}
	return r, wrapping
}

func obtainingStep(g *theftGenerator) theftStep {
	w := pick(g.generator, ways...)
	createsToken := strings.HasPrefix(w.call.path, "auth/token/")
	d := delivery{wrapped: (createsToken || w.kind == secretID) && g.percent(15), idempotent: createsToken && g.percent(20)}
	actor := g.held(serviceToken, batchToken)
	if createsToken {
		actor = g.held(serviceToken)
	}
	return stepWith(actor, fmt.Sprint("obtains ", w.name, d), func(t *theft, by *credential) { t.obtain(by, w, d) })
}

// obtain returns the new credential, or nil after a refusal.
func (t *theft) obtain(by *credential, w way, d delivery) *credential {
	c, request := &credential{kind: w.kind, maker: by, path: w.call.path}, w.call
	request.path = t.presentPath(request.path)
	if strings.Contains(request.body, chosenSecret) {
		c.secrets = []string{"chosen-" + rand.Text()}
		request.body = strings.Replace(request.body, chosenSecret, c.secret(), 1)
	}
	for _, route := range certificateRoutes {
		if strings.HasPrefix(request.path, route.mount+"/"+route.verb) {
			request.body = jsonText(t.w.certificateRequests[route.needs])
		}
	}
	r, wrapping := t.act("obtain "+w.name, by, request, d)
	if r == nil {
		return nil
	}
	if r.grant().fill(c); wrapping != nil {
		wrapping.content = c
	}
	if role, ok := strings.CutPrefix(c.path, "sys/grove/key-import/"); ok {
		c.path = "auth/token/create/" + role
	}
	if w.attachment != detached && (c.kind == serviceToken || c.kind == batchToken) {
		c.owner = by.owner
	}
	if w.attachment == endsWithIt {
		c.parent = by
	}
	if w.name == shortWay.name {
		c.expires = t.w.now.Add(shortTTL)
	}
	return t.add(c)
}

func outsideLoginStep(g *theftGenerator) theftStep {
	a := pick(g.generator, g.accounts...)
	return theftStep{text: fmt.Sprint("log in as ", a), play: func(t *theft) {
		if c := t.loginAs(a); c != nil {
			t.add(c)
		}
	}}
}

// loginAs returns the token of an account without recording it, or nil.
func (t *theft) loginAs(a *account) *credential {
	request := login{account: a}.call(t.w)
	c := &credential{kind: serviceToken, method: a.mount, owner: t.ownerOf[a.mount], path: request.path, made: t.w.now}
	request.path = t.presentPath(request.path)
	if a.batch {
		c.kind = batchToken
	}
	if a.method == "oauth2" {
		c.path = "auth/approle/login"
	}
	why, r := t.verdict(c, t.w.now), t.w.sendAsStep(request)
	if t.incident != nil && t.incident.accounts[a.mount] {
		why = isContained
	}
	if !t.judge("log in", c, why, r.ok()) {
		if why == admitted && t.w.send(get("sys/"+t.pathOf(a.mount)).as(root)).ok() {
			t.w.fail("a bystander cannot log in", "%s: %s", a, r.body)
		}
		return nil
	}
	if id := r.grant().Auth.EntityID; id != "" && t.owners[c.owner] == nil {
		t.owners[c.owner] = &theftOwner{id, []string{c.owner}}
	}
	r.grant().fill(c)
	return c
}

// loginWith logs in with a secret ID or a certificate. It returns the token without recording it, or nil.
func (t *theft) loginWith(proof *credential) *credential {
	t.tick()
	c := &credential{kind: serviceToken, maker: proof, made: t.w.now, method: "approle", owner: "robot"}
	request := post("auth/approle/login", object{"role_id": "robot", "secret_id": proof.secret()})
	if proof.path == relayWay.call.path {
		c.method, c.owner, request.path = "relay", "relay", "auth/relay/login"
	}
	if block, _ := pem.Decode([]byte(proof.secret())); block != nil {
		leaf, err := x509.ParseCertificate(block.Bytes)
		t.w.node.check(err)
		c.method, c.owner, request = "own-cert", "shop", post("auth/own-cert/login", object{})
		request.tls = &tls.ConnectionState{HandshakeComplete: true, PeerCertificates: []*x509.Certificate{leaf}}
	}
	c.path, request.path = request.path, t.presentPath(request.path)
	why := cmp.Or(t.verdict(proof, t.w.now), t.verdict(c, t.w.now))
	if why == unjudged {
		return nil
	}
	r := t.w.sendAsStep(request)
	if !t.judge("log in: "+string(proof.kind), proof, why, r.ok()) {
		if why == admitted && (proof.logsIn || proof.kind == secretID) { // the certificate of a limited token never does
			t.failStopped(proof, r)
		}
		return nil
	}
	proof.logsIn = true
	r.grant().fill(c)
	return c
}

// redeemingStep exchanges a credential for the token that it stands for.
func redeemingStep(g *theftGenerator) theftStep {
	return stepWith(g.held(secretID, x509Certificate, wrappingToken), "is redeemed", func(t *theft, c *credential) {
		if c.kind == wrappingToken {
			t.unwrap(c)
		} else if token := t.loginWith(c); token != nil {
			t.add(token)
		}
	})
}

func (t *theft) unwrap(c *credential) {
	why := t.verdict(c, t.w.now)
	if why == unjudged {
		return
	}
	r := t.w.sendAsStep(post("sys/wrapping/unwrap", object{}).as(c.secret()))
	if !t.require("unwrap", c, why, r, r.ok()) {
		return
	}
	t.receiveWrapped(c, c)
	if c.gone = true; c.content != nil {
		r.grant().fill(c.content)
	}
}

// receiveWrapped records that a credential has received the secret of a wrapping token. As for a read, it
// makes no difference whether the response is wrapped again.
func (t *theft) receiveWrapped(wrapping, by *credential) {
	if r := wrapping.read; r != nil {
		t.reads = append(t.reads, secretRead{r.path, by, t.w.now, r.fetched})
	}
}

func rewrappingStep(g *theftGenerator) theftStep {
	return stepWith(g.held(wrappingToken), "is rewrapped by its maker", func(t *theft, c *credential) {
		if t.verdict(c, t.w.now) == unjudged {
			return
		}
		by := c.maker
		for by.kind == wrappingToken {
			by = by.maker
		}
		_, next := t.act("rewrap", by, post("sys/wrapping/rewrap", object{"token": c.secret()}), delivery{})
		if next != nil {
			t.judge("rewrap", c, t.verdict(c, t.w.now), true)
			c.gone, next.content, next.read, next.path = true, c.content, c.read, c.path
			t.receiveWrapped(c, by)
			next.maker, next.rotations = c, []handover{{by, t.w.now}}
		}
	})
}

// exchangingStep lets a client exchange the token of another holder. The client shows a token or a secret ID.
func exchangingStep(g *theftGenerator) theftStep {
	clientName := g.held(serviceToken, secretID)
	return stepWith(g.held(serviceToken), "is exchanged by "+clientName, func(t *theft, subject *credential) {
		client := t.named[clientName]
		if client == nil || client == subject || len(client.secrets) == 0 || client.path == relayWay.call.path {
			return
		}
		t.tick()
		form, asked := exchangeForm(subject.secret()), t.w.now.Add(-time.Microsecond)
		if client.kind == secretID {
			form["client_id"], form["client_secret"] = []string{"robot"}, []string{client.secret()}
			client = &credential{maker: client, made: asked, method: "approle", owner: "robot", path: "auth/approle/login"}
		} else {
			form["actor_token"], form["actor_token_type"] = []string{client.secret()}, []string{accessTokenType}
		}
		verdicts := []reason{t.verdict(subject, t.w.now), t.verdict(client, t.w.now)}
		if client.kind == "" {
			verdicts = append(verdicts, t.verdict(client.maker, t.w.now))
		}
		if slices.Contains(verdicts, unjudged) {
			return
		}
		r := t.w.sendAsStep(postForm(tokenEndpoint, form))
		if !t.judge("exchange", subject, cmp.Or(verdicts...), r.ok()) {
			return
		}
		c := t.add(&credential{
			kind: serviceToken, maker: subject, parent: subject, owner: subject.owner, path: childWay.call.path,
			secrets: []string{r.grant().AccessToken}, rotations: []handover{{client, asked}},
		})
		c.id = t.w.mustAdminister(post("auth/token/lookup", object{"token": c.secret()})).grant().Data.Accessor
	})
}

// hopsStep makes a long chain of credentials, and revokes the tokens in between.
func hopsStep(g *theftGenerator) theftStep {
	hops := make([]way, 4+g.IntN(20))
	for i := range hops {
		hops[i] = pick(g.generator, orphanWay, orphanWay, serviceWay, serviceWay, secretIDWay)
	}
	return stepWith(g.held(serviceToken), fmt.Sprint("makes ", len(hops), " hops"), func(t *theft, by *credential) {
		for i, w := range hops {
			next := t.obtain(by, w, delivery{})
			if next != nil && next.kind == secretID {
				if next = t.loginWith(next); next != nil {
					t.add(next)
				}
			}
			if next == nil {
				return
			}
			if i > 0 {
				t.revokeSelf(by)
			}
			by = next
		}
	})
}

// relayStep obtains a token through a secret ID that the administrator then destroys, and whose method may move.
func relayStep(g *theftGenerator) theftStep {
	moves := g.percent(70)
	return stepWith(g.held(serviceToken), fmt.Sprint("uses a secret ID once, moved: ", moves), func(t *theft, by *credential) {
		proof := t.obtain(by, relayWay, delivery{})
		if proof == nil {
			return
		}
		if token := t.loginWith(proof); token != nil {
			t.obtain(t.add(token), serviceWay, delivery{})
		}
		t.w.mustAdminister(post(t.pathOf("relay")+"/role/robot/secret-id/destroy", object{"secret_id": proof.secret()}))
		if proof.gone = true; moves {
			t.moveMethod("relay")
		}
	})
}

// keyRotationStep gives a token a new key, which the token itself or another holder receives.
func keyRotationStep(g *theftGenerator) theftStep {
	target := g.credential(func(c *credential) bool {
		return c.kind == serviceToken && c.method == "" && c.canAct() && !c.isOver(g.t.w.now)
	})
	actor, overlap := pick(g.generator, target, g.held(serviceToken), g.held(serviceToken)), pick(g.generator, "0s", "1h")
	return stepWith(actor, "rotates "+target+" with an overlap of "+overlap, func(t *theft, by *credential) {
		c := t.named[target]
		if c == nil || !c.canAct() || c.isOver(t.w.now) {
			return
		}
		what, request := "rotate another token", post("sys/grove/keys/rotate", object{"accessor": c.id, "overlap": overlap})
		if c == by {
			what, request = "rotate itself", post("sys/grove/keys/rotate-self", object{"overlap": overlap})
		}
		r, _ := t.act(what, by, request, delivery{})
		if r == nil {
			return
		}
		if c.secrets = []string{c.secret(), r.grant().Auth.ClientToken}; overlap == "0s" {
			c.secrets = c.secrets[1:]
		}
		if c != by {
			c.rotations = append(c.rotations, handover{by, t.w.now})
		}
	})
}

// readingStep reads a secret, or sends a similar request that reveals none.
func readingStep(g *theftGenerator) theftStep {
	l, d := pick(g.generator, allLoot...), delivery{wrapped: g.percent(10)}
	path := l.path
	if g.percent(20) {
		path = pick(g.generator, path+"/missing", strings.Replace(path, "/data/", "/metadata/", 1))
	}
	return stepWith(g.held(serviceToken, batchToken), fmt.Sprint("reads ", path, d), func(t *theft, by *credential) {
		if r, wrapping := t.act("read", by, get(path), d); r != nil && path == l.path {
			read := secretRead{l.name, by, t.w.now, t.w.now}
			if t.reads = append(t.reads, read); wrapping != nil {
				wrapping.read = &read
			}
		}
	})
}

// trackCoveringStep ends a token that has made something.
func trackCoveringStep(g *theftGenerator) theftStep {
	name := noKey
	if made := g.t.named[g.credential(func(c *credential) bool {
		return c.maker != nil && c.maker.kind == serviceToken && !c.maker.isOver(g.t.w.now)
	})]; made != nil {
		name = made.maker.name
	}
	if g.percent(60) {
		return stepWith(name, "revokes itself", (*theft).revokeSelf)
	}
	return stepWith(name, "is revoked without its children", func(t *theft, c *credential) {
		if c.isOver(t.w.now) || !t.w.administer(post("auth/token/revoke-orphan", object{"token": c.secret()})) {
			return
		}
		for _, child := range t.credentials {
			if child.parent == c && child.kind == serviceToken {
				child.detach()
			}
		}
		c.gone = true
	})
}

func (t *theft) revokeSelf(c *credential) {
	if r, _ := t.act("revoke itself", c, post("auth/token/revoke-self", object{}), delivery{}); r != nil {
		c.gone = true
	}
}
