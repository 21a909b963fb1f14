package gatewayapi

import (
	"cmp"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// Gateways may show these errors to their clients.
var (
	errWrongCertificate = apierror.New(http.StatusUnauthorized,
		"the token is bound to a client certificate, and no trusted gateway has reported one with its key")
	errWrongAudience = apierror.New(http.StatusUnauthorized, "the token is for another audience")
)

// reportedCertificate is the certificate of a checker's client, as text.
type reportedCertificate string

// Presented takes unreadable text for no certificate, because Caddy sends the name of its placeholder then.
func (text reportedCertificate) Presented() token.Binding {
	certificate, err := request.ParseCertificate(string(text))
	if err != nil {
		return token.Binding{}
	}
	return request.BindingTo(certificate)
}

// clientCertificate returns the certificate in the configured header. Several values count as none,
// because the gateway has then kept the client's own. Only Traefik sends a list: the client's chain.
func (g *gateway) clientCertificate(h http.Header) reportedCertificate {
	values := h[g.ClientCertificateHeader]
	if g.ClientCertificateHeader == "" || len(values) != 1 ||
		g.Preset != presetTraefik && strings.Contains(values[0], ",") {
		return ""
	}
	return reportedCertificate(values[0])
}

// readConstraints takes the certificate and the audience from the fields of a service.
func (c *Check) readConstraints(fields engine.Values) error {
	c.audience, c.certificate = fields.Text("audience"), reportedCertificate(fields.Text("client_certificate"))
	if len(c.audience) > token.MaxConstraintText {
		return apierror.BadRequest("audience has at most %d bytes", token.MaxConstraintText)
	}
	if c.certificate != "" {
		if _, err := request.ParseCertificate(string(c.certificate)); err != nil {
			return apierror.BadRequest("client_certificate: %v", err)
		}
	}
	return nil
}

// setConstraints tells the gates the client's certificate and the checker's audience.
//
// The certificate of the connection never counts, because it is the checker's. A reported one counts
// only from the trusted addresses of a gateway, because certificates are public.
func (c *Check) setConstraints(a *request.Admission) {
	audience := c.audience
	a.Certificate = nil
	if g := c.gateway; g != nil {
		audience = cmp.Or(g.Audience, audience)
		if len(g.TrustedAddresses) > 0 { // applyGateway has refused all other senders
			a.Certificate = c.certificate
			a.Address, a.Via = c.addresses() // the event of a refusal names the client
		}
	}
	a.Audience = func(name string) bool { return name == audience }
}
