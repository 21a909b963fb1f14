package cli

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/client"
)

// connectionRemedy returns the remedy for a wrong address or wrong TLS settings, or "" for any other error.
func (s *session) connectionRemedy(err error) string {
	if refusal, ok := errors.AsType[*client.APIError](err); ok {
		if strings.HasPrefix(messageOf(refusal), needsTLSMessage) && s.isOwnServer(refusal.URL()) {
			return "The server uses TLS: set " + s.addressWithScheme("https")
		}
		return ""
	}
	failed, ok := errors.AsType[*url.Error](err)
	if !ok || !s.isOwnServer(failed.URL) || s.ctx.Err() != nil {
		return ""
	}
	if _, ok := errors.AsType[tls.RecordHeaderError](err); ok || errors.Is(err, http.ErrSchemeMismatch) {
		return "The server uses plain HTTP: set " + s.addressWithScheme("http")
	}
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return s.unknownCARemedy()
	}
	if mismatch, ok := errors.AsType[x509.HostnameError](err); ok {
		return s.hostNameRemedy(mismatch.Certificate)
	}
	dial, ok := errors.AsType[*net.OpError](err)
	isDial := ok && dial.Op == "dial"
	isSilent := failed.Timeout() && failed.Op == "Get" // a write may have reached the server
	if !isDial && !isSilent {
		return ""
	}
	if setting := s.addressSetting(); setting != "" {
		return fmt.Sprintf("No server has answered at the address in %s. Check its host and port, "+
			"and that the server runs.", setting)
	}
	return "VAULT_ADDR is not set, and no server has answered at the default address. Set VAULT_ADDR=https://HOST:8200, " +
		"or start a server for a trial with: grove server -dev"
}

// isOwnServer tells the server of the session from others that a command calls, such as a standby.
func (s *session) isOwnServer(target string) bool {
	called, err := url.Parse(target)
	own, ownErr := url.Parse(s.client.Addr)
	return err == nil && ownErr == nil && called.Host == own.Host
}

// addressSetting returns the flag or the variable that the address comes from, or "" for the default.
func (s *session) addressSetting() string {
	return cmp.Or(s.flagOrVariable("AGENT_ADDR", "agent-address", "address"), s.flagOrVariable("ADDR"))
}

// addressWithScheme returns a corrected setting, such as VAULT_ADDR=http://127.0.0.1:8200.
func (s *session) addressWithScheme(scheme string) string {
	address, _ := url.Parse(s.client.Addr) // isOwnServer has parsed it
	address.Scheme = scheme
	return cmp.Or(s.addressSetting(), "VAULT_ADDR") + "=" + address.Redacted()
}

func (s *session) unknownCARemedy() string {
	const source = "The operator of the server has that file, and a development server prints its path."
	setting := cmp.Or(s.flagOrVariable("CACERT", "ca-cert"), s.flagOrVariable("CAPATH", "ca-path"),
		s.flagOrVariable("CACERT_BYTES"))
	if setting != "" {
		return fmt.Sprintf("No CA in %s has signed the server's certificate. Use the PEM file of its CA. %s", setting, source)
	}
	return "Set VAULT_CACERT or -ca-cert to the PEM file of the CA that has signed the server's certificate. " + source
}

// hostNameRemedy does not choose a name for the user, because nothing has verified the certificate yet.
func (s *session) hostNameRemedy(c *x509.Certificate) string {
	names := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		if !slices.Contains(names, ip.String()) {
			names = append(names, ip.String())
		}
	}
	if len(names) == 0 {
		return "The server's certificate has no alternative names. Ask its operator for one with the name of the server."
	}
	return fmt.Sprintf("The certificate is for %s. If that is your server, use such a name in %s or in %s.",
		strings.Join(names, ", "), cmp.Or(s.addressSetting(), "VAULT_ADDR"),
		cmp.Or(s.flagOrVariable("TLS_SERVER_NAME", "tls-server-name"), "VAULT_TLS_SERVER_NAME"))
}
