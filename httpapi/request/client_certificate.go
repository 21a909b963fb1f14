package request

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"sync"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// ConstraintsFeature is needed by a request that asks for token.Constraints.
var ConstraintsFeature = Feature{Name: "bindings, audiences and actors", Plural: true, Since: fsm.ConstraintsVersion}

// CertificateSource tells which certificate a client has presented. It lets a request compute the
// binding lazily, because only bound tokens need it.
type CertificateSource interface {
	// Presented returns zero if there is no certificate.
	Presented() token.Binding
}

// PresentedCertificate is a CertificateSource whose certificate is known.
type PresentedCertificate token.Binding

// Presented implements CertificateSource.
func (c PresentedCertificate) Presented() token.Binding { return token.Binding(c) }

// CertificateFunc is a CertificateSource that computes the certificate on demand.
type CertificateFunc func() token.Binding

// Presented implements CertificateSource.
func (f CertificateFunc) Presented() token.Binding { return f() }

// requestCertificate is a CertificateSource for the client certificate of an HTTP request.
type requestCertificate http.Request

func (r *requestCertificate) Presented() token.Binding { return ClientCertificate((*http.Request)(r)) }

type certificateKey struct{}

// withCertificate returns a context in which ClientCertificate asks source instead of reading the
// request's TLS connection.
func withCertificate(ctx context.Context, source CertificateSource) context.Context {
	return context.WithValue(ctx, certificateKey{}, source)
}

// ClientCertificate returns the binding to the client's certificate, or zero if there is none. The
// client has proved that it holds the key, in a TLS handshake with this node or with a trusted proxy.
// The issuer and the dates of the certificate are not checked.
func ClientCertificate(r *http.Request) token.Binding {
	if source, ok := r.Context().Value(certificateKey{}).(CertificateSource); ok {
		return source.Presented()
	}
	return leafBinding(ClientChain(r))
}

// ConnectionContext is an http.Server.ConnContext that hashes the certificate of a connection at most once.
func ConnectionContext(ctx context.Context, c net.Conn) context.Context {
	secured, ok := c.(*tls.Conn)
	if !ok {
		return ctx
	}
	return withCertificate(ctx, CertificateFunc(sync.OnceValue(func() token.Binding {
		return leafBinding(secured.ConnectionState().PeerCertificates)
	})))
}

func leafBinding(chain []*x509.Certificate) token.Binding {
	if len(chain) == 0 {
		return token.Binding{}
	}
	return BindingTo(chain[0])
}

// BindingTo returns the binding to a certificate.
func BindingTo(c *x509.Certificate) token.Binding {
	return token.NewBinding(c.RawSubjectPublicKeyInfo, c.Raw)
}

var errNoCertificate = apierror.BadRequest("the token must be bound to a client certificate, but the request has " +
	"none: connect over TLS with a client certificate, which may be self-signed")

// RequireCertificate returns the binding for a new token of the client, or a refusal.
func RequireCertificate(rq *Context) (token.Binding, error) {
	b := ClientCertificate(rq.Input.HTTP)
	switch {
	case ConstraintsFeature.Missing(rq.Node):
		return b, ConstraintsFeature.Refusal()
	case b.IsZero():
		return b, errNoCertificate
	}
	return b, nil
}

// CurrentBinding returns the binding for a token that inherits the binding b. If the certificate of the
// request has the same key as b, the result names that certificate, because the client may have
// renewed it (RFC 8705, section 3).
func CurrentBinding(rq *Context, b token.Binding) token.Binding {
	if b.IsZero() {
		return b
	}
	if presented := ClientCertificate(rq.Input.HTTP); presented.Key == b.Key {
		return presented
	}
	return b
}
