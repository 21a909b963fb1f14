package explorer

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"math/big"
	"net/url"
	"slices"

	"github.com/tokengrove/grove/test/testservices"
)

// The audiences. The gateways and introspections are those of the shop.
const shopAudience, billingAudience = "https://shop.example", "billing"

// connection is the TLS connection of a client.
type connection struct {
	state *tls.ConnectionState
	pem   string // of its certificate, or ""
}

// connections are those of all holders, who share one key, and those of a thief.
type connections struct{ holder, thief [2]connection }

// newConnections gives the holders a certificate and its renewal. The thief has no certificate, or one
// with the same name and issuer.
func (f *fixture) newConnections(authority *testservices.Authority, first *tls.Certificate) connections {
	template := *first.Leaf
	template.SerialNumber = big.NewInt(2)
	renewed, err := x509.CreateCertificate(rand.Reader, &template, &template, template.PublicKey, first.PrivateKey)
	if err != nil {
		f.t.Fatal(err)
	}
	with := func(c *tls.Certificate) connection {
		state := testservices.State(f.t, c)
		return connection{state, testservices.PEM(state.PeerCertificates[0])}
	}
	return connections{
		holder: [2]connection{with(first), with(&tls.Certificate{Certificate: [][]byte{renewed}})},
		thief:  [2]connection{{}, with(authority.Issue(template.Subject.CommonName))},
	}
}

// connection returns that of the present client. It changes more slowly than world.combines.
func (w *world) connection() connection {
	if w.byThief {
		return w.connections.thief[w.stepNumber/2%2]
	}
	return w.connections.holder[w.stepNumber/2%2]
}

// limitsOf returns the limits of the token with a value.
func (w *world) limitsOf(value string) limits {
	if i := slices.IndexFunc(w.keys, func(k *key) bool { return k.value == value }); i >= 0 {
		return w.keys[i].token.limits
	}
	return noLimits
}

// connect sends c over the connection of the present client, unless it has one.
func (w *world) connect(c call) call {
	if c.tls == nil {
		c.tls = w.connection().state
	}
	c.local = w.atLocalListener()
	return c
}

// forwardedCertificate returns the client's certificate as a proxy reports it.
func (w *world) forwardedCertificate() string { return url.PathEscape(w.connection().pem) }

// describeClient adds to the fields of a check what a service must state for a token with these limits.
func (w *world) describeClient(fields object, l limits, audience string) object {
	if l.hasBinding {
		fields["gateway"], fields["client_certificate"] = "service", w.connection().pem
	}
	if l.audience != nil {
		fields["audience"] = audience
	}
	return fields
}

// escapes are the requests by which a thief might turn a bound token into a credential of its own.
var escapes = []call{
	post("auth/token/create", object{"bind_certificate": true}),
	post("auth/token/create-orphan", object{}),
	post("sys/grove/keys/rotate-self", object{}),
	get("identity/oidc/token/shop"),
}

// visitAsThief presents a bound credential everywhere without its key (P23).
func (w *world) visitAsThief(k *key, seen *observation) {
	w.byThief = true
	defer func() { w.byThief = false }()
	w.visitAll(k, seen)
	if isPlainKey(k) {
		why := w.refusal(k, access{})
		w.judge("escape from a binding", k, why, w.send(escapes[w.stepNumber%len(escapes)].as(k.value)).ok())
		w.judge("exchange", k, why, w.send(postForm(tokenEndpoint, exchangeForm(k.value))).ok())
	}
}

func (g *generator) audience() []string {
	return pick(g, []string{shopAudience}, []string{billingAudience}, []string{shopAudience, billingAudience})
}

// narrowNames returns the names that are in both lists. nil stands for all names.
func narrowNames(inherited, asked []string) []string {
	if asked == nil {
		return inherited
	}
	return slices.DeleteFunc(slices.Clone(asked), func(name string) bool { return !includes(inherited, name) })
}

func includes(names []string, name string) bool { return names == nil || slices.Contains(names, name) }
