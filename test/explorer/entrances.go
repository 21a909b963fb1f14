package explorer

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"google.golang.org/protobuf/proto"
)

// entrance is a way to present a token. Each admitted request costs a use and a unit of the budget.
type entrance struct {
	name    string
	targets []rights // that it can ask for
	admits  func(w *world, token string, a access) bool
}

var (
	applicationRights = []rights{readShop, readPayroll, readAdmin, readTenantA, readTenantB}
	secretRights      = []rights{useSecrets, useSecrets | useProdSecrets}
)

var entrances = []entrance{
	{"API", secretRights, func(w *world, token string, a access) bool {
		return w.send(get("secret/data/" + secretFor(a.needs)).as(token).from(a.outside)).contains(secretValue)
	}},
	{"wait", secretRights, func(w *world, token string, a access) bool {
		return w.send(get("secret/data/" + secretFor(a.needs) + "?after_version=0").as(token).from(a.outside)).
			contains(secretValue)
	}},
	{"page", secretRights, func(w *world, token string, a access) bool {
		session := base64.RawURLEncoding.EncodeToString([]byte(`{"id":"` + token + `"}`))
		page := get("/ui/secrets/value?key=value&version=1&path=secret/" + secretFor(a.needs))
		return w.send(page.with("Cookie", "grove_session="+session).from(a.outside)).contains(secretValue)
	}},
	{"check", applicationRights, func(w *world, token string, a access) bool {
		fields := object{"path": pathFor(a.needs), "client_address": address(a.outside)}
		return w.send(w.readCheck(token, fields)).allowed()
	}},
	{"gateway", applicationRights, func(w *world, token string, a access) bool {
		headers := []string{
			"X-Original-Method", "GET", "X-Original-URI", uriFor(a.needs), "X-Real-IP", address(a.outside),
			"X-Client-Cert", w.forwardedCertificate(),
		}
		return w.send(get("sys/grove/authorize/nginx").as(token).with(headers...)).ok()
	}},
	{"Envoy", applicationRights, (*world).envoyAdmits},
	{"transit", []rights{encrypt, decrypt}, (*world).transitAdmits},
	{"plugin", []rights{usePlugin}, (*world).pluginAdmits},
	{"OAuth2", []rights{introspectOthers}, func(w *world, token string, a access) bool {
		c := postForm(introspectionPath, url.Values{"token": {"unknown"}})
		return w.send(c.with("Authorization", "Bearer "+token).from(a.outside)).ok()
	}},
	{"events", []rights{followEvents}, func(w *world, token string, a access) bool {
		return w.send(get("sys/grove/events?follow=false&last=1").as(token).from(a.outside)).ok()
	}},
}

// readCheck returns a check of the capability read. Only its POST form can be part of a combined request.
func (w *world) readCheck(token string, parameters object) call {
	parameters["capability"] = "read"
	w.describeClient(parameters, w.limitsOf(token), shopAudience)
	if w.combines() {
		return post("sys/grove/authorize", parameters).as(token)
	}
	query := url.Values{}
	for name, value := range parameters {
		query.Set(name, fmt.Sprint(value))
	}
	return get("sys/grove/authorize?" + query.Encode()).as(token)
}

// allowed reports whether a check has admitted its token. The POST form denies with status 200.
func (r *reply) allowed() bool { return r.ok() && !r.contains(`"allowed":false`) }

func secretFor(r rights) string {
	if r.has(useProdSecrets) {
		return prodSecret
	}
	return teamSecret
}

// pathFor returns a path that needs one right.
func pathFor(r rights) string { return strings.Replace(r.patterns()[0], "*", "1", 1) }

func uriFor(r rights) string { return strings.TrimPrefix(pathFor(r), "app") }

func (w *world) envoyAdmits(token string, a access) bool {
	source := &corev3.Address_SocketAddress{SocketAddress: &corev3.SocketAddress{Address: address(a.outside)}}
	message, err := proto.Marshal(&authv3.CheckRequest{Attributes: &authv3.AttributeContext{
		Source: &authv3.AttributeContext_Peer{Address: &corev3.Address{Address: source}, Certificate: w.forwardedCertificate()},
		Request: &authv3.AttributeContext_Request{Http: &authv3.AttributeContext_HttpRequest{
			Method: "GET", Host: "shop.example", Path: uriFor(a.needs),
			Headers: map[string]string{"x-vault-token": token},
		}},
	}})
	w.node.check(err)
	prefix := binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))) // of a gRPC message
	c := call{path: authv3.Authorization_Check_FullMethodName, body: string(prefix) + string(message)}
	c.local = w.atLocalListener()
	r := serve(w.node.envoy, c.with("Content-Type", "application/grpc"))
	var answer authv3.CheckResponse
	if len(r.body) < len(prefix) || proto.Unmarshal(r.body[len(prefix):], &answer) != nil {
		w.fail("the server fails", "Envoy gets %d %q", r.status, r.body)
	}
	return answer.GetOkResponse() != nil
}

// visit presents a key at an entrance, and reports whether it was admitted.
func (w *world) visit(e entrance, k *key, a access) bool {
	a.atShop = slices.Contains(applicationRights, a.needs)
	why := w.refusal(k, a)
	wasAdmitted := e.admits(w, k.value, a)
	if wasAdmitted && why == lacksRight {
		w.fail(e.name+": admitted without the right "+a.needs.String(), "the credential is %s", k.name)
	}
	if !w.judge(e.name, k, why, wasAdmitted) {
		return false
	}
	k.token.spend(a)
	return true
}

const introspectionPath = "sys/grove/oauth2/introspect"

// introspect judges what a service learns about a token or a JWT, and reports whether that is active.
// Unless it pays, the token keeps its uses and its budget.
func (w *world) introspect(k *key, outside, pays bool) bool {
	var answer struct {
		Active   bool
		Exp      int64
		Scope    string
		EntityID string `json:"entity_id"`
		Act      *actorClaim
		Cnf      *struct{}
	}
	form := url.Values{"token": {k.value}, "client_address": {address(outside)}}
	if !pays && k.token.isMetered() {
		form.Set("charge", "false")
	}
	if k.token.hasBinding {
		form.Set("client_certificate", w.connection().pem)
	}
	if k.token.audience != nil {
		form.Set("audience", shopAudience)
	}
	w.node.check(json.Unmarshal(w.mustAdminister(postForm(introspectionPath, form)).body, &answer))
	t, what, why := k.token, "introspection", w.refusal(k, access{outside: outside, atShop: true})
	if k.jwt { // has neither the addresses nor the counts of its token
		what, why = "introspection of a JWT", w.refusal(k, access{paid: true})
	}
	if !w.judge(what, k, why, answer.Active) {
		return false
	}
	if pays && !k.jwt {
		t.spend(access{})
	}
	switch end := earlier(k.end, t.end); {
	case !k.jwt && answer.Exp > end.Unix()+1:
		w.fail(what+": lives too long", "%s has %v more", k.name, time.Unix(answer.Exp, 0).Sub(end))
	case (answer.Cnf != nil) != t.hasBinding:
		w.fail(what+": cnf differs from the binding", "%s is bound: %t", k.name, t.hasBinding)
	case !slices.Equal(answer.Act.chain(), t.actors):
		w.fail(what+": other actors", "%s has %v, want %v", k.name, answer.Act.chain(), t.actors)
	case t.hasRules && answer.Scope != "":
		w.fail(what+": a scope in spite of inline rules", "%s has %q", k.name, answer.Scope)
	case answer.EntityID != "" && (t.owner == nil || answer.EntityID != t.owner.id):
		w.fail(what+": another owner", "%s has the entity %s", k.name, answer.EntityID)
	}
	return true
}
