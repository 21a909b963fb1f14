package httpapi

import (
	"context"
	"errors"
	"net/http"

	"github.com/tokengrove/grove/engine/cert"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// ignoredCertificate is the end of an error message. It says why a listener ignores the TLS
// certificate of a peer that may be a direct client, and how to change that.
type ignoredCertificate string

const (
	noProxyListed ignoredCertificate = "this listener has x_forwarded_for_client_cert_header but no " +
		"x_forwarded_for_authorized_addrs. If clients connect directly, remove x_forwarded_for_client_cert_header. " +
		"Otherwise list the proxies that end TLS"
	peerIsListed ignoredCertificate = "its address is in x_forwarded_for_authorized_addrs. If the client connects " +
		"directly, remove its address from that option. A proxy must pass the client's certificate in the header, " +
		"and logins then need x_forwarded_for_client_cert_login"
	unlistedPeerForwards ignoredCertificate = "the request has X-Forwarded-For or the header for certificates, " +
		"and its address is not in x_forwarded_for_authorized_addrs. If the client connects directly, send neither " +
		"header. Otherwise list the proxy in that option"
)

type ignoredCertificateKey struct{}

// withoutCertificate returns r without a client certificate. It stores cause in the context, for
// explainIgnoredCertificate.
func withoutCertificate(r *http.Request, logsIn bool, cause ignoredCertificate) *http.Request {
	ctx := context.WithValue(r.Context(), ignoredCertificateKey{}, cause)
	return r.WithContext(request.WithForwardedCertificate(ctx, nil, logsIn))
}

// explainIgnoredCertificate adds the cause to a refusal for a missing certificate, if the listener
// has ignored the certificate of the connection. It returns other errors unchanged.
func explainIgnoredCertificate(r *http.Request, err error) error {
	cause, ignored := r.Context().Value(ignoredCertificateKey{}).(ignoredCertificate)
	if !ignored || wire.IsCheckPath(r.URL.Path) { // a gateway has its own source of certificates
		return err
	}
	explanation := "the TLS certificate of this connection does not count, because " + string(cause)
	presented := r.TLS != nil && len(r.TLS.PeerCertificates) > 0
	lacksCertificate := errors.Is(err, cert.ErrNoCertificate) || errors.Is(err, request.ErrUnbound)
	switch {
	case errors.Is(err, cert.ErrForwarded):
		return apierror.New(http.StatusBadRequest, explanation)
	case presented && lacksCertificate:
		refusal := apierror.From(err)
		return apierror.New(refusal.Status, refusal.Error()+": "+explanation)
	}
	return err
}
