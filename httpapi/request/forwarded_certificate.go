package request

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"sync"

	"github.com/tokengrove/grove/fsm/token"
)

// forwardedCertificate is the certificate that a trusted proxy reports for its client.
type forwardedCertificate struct {
	chain  func() []*x509.Certificate // parses the header once; nil without a certificate
	logsIn bool
}

// WithForwardedCertificate returns a context whose requests take their client certificate from
// values, the values of a proxy's header. Without exactly one valid value, they have no
// certificate. The certificate of the connection never counts for them, because all clients of the
// proxy would share it. logsIn lets engines see the certificate.
func WithForwardedCertificate(ctx context.Context, values []string, logsIn bool) context.Context {
	return withCertificate(ctx, &forwardedCertificate{logsIn: logsIn, chain: sync.OnceValue(func() []*x509.Certificate {
		if len(values) != 1 { // one of several values may come from the client, not from the proxy
			return nil
		}
		return parseChain(values[0])
	})})
}

func (f *forwardedCertificate) Presented() token.Binding { return leafBinding(f.chain()) }

// ClientChain returns the certificates of the client, its own first, or nil.
func ClientChain(r *http.Request) []*x509.Certificate {
	if f, ok := r.Context().Value(certificateKey{}).(*forwardedCertificate); ok {
		return f.chain()
	}
	if r.TLS == nil {
		return nil
	}
	return r.TLS.PeerCertificates
}

// ClientTLS returns the values of engine.Client.TLS and engine.Client.Forwarded.
func ClientTLS(r *http.Request) (state *tls.ConnectionState, forwarded bool) {
	switch f, ok := r.Context().Value(certificateKey{}).(*forwardedCertificate); {
	case !ok:
		return r.TLS, false
	case !f.logsIn:
		return nil, true
	default:
		return &tls.ConnectionState{PeerCertificates: f.chain()}, true
	}
}
