package explorer

import (
	"crypto/tls"
	"crypto/x509"

	"github.com/tokengrove/grove/httpapi/apitest"
)

// ownCertificates is a login method that trusts the first root of the mount pki. Its tokens have no
// policy of their own and are not stored, so the model need not know them.
const ownCertificates = "own-certificates"

func (f *fixture) trustOwnAuthority(s *apitest.Server) {
	write(s, "sys/auth/"+ownCertificates, object{"type": "cert"})
	write(s, "auth/"+ownCertificates+"/certs/all", object{
		"certificate": s.Get(root, "pki/cert/ca").Text("data.certificate"), "token_type": "batch",
	})
}

// clientCertificate is an X.509 certificate as a way to log in.
type clientCertificate struct {
	login call
	// limited says that a login would escape the limits of the token that has obtained the certificate.
	limited bool
	tried   map[reason]bool
}

func (w *world) newClientCertificate(serial string, requester *token) *clientCertificate {
	login := post("auth/"+ownCertificates+"/login", object{})
	login.tls = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{w.readX509(serial)}}
	return &clientCertificate{
		login: login, tried: map[reason]bool{},
		limited: !requester.isLogin && (requester.narrowed() || requester.isMetered() || requester.constrained()) ||
			requester.scope != nil,
	}
}

// checkCertificateLogin logs in with a certificate, once in each of its states.
func (w *world) checkCertificateLogin(c *certificate) {
	why := c.revokedFor
	if why == admitted && c.client.limited {
		why = beyondLimits
	}
	if c.client.tried[why] && !w.thorough {
		return
	}
	c.client.tried[why] = true
	w.judge("log in with an issued certificate", &key{name: c.name}, why, w.send(c.client.login).ok())
}
