package render

import (
	"cmp"
	"context"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/credential"
	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
	"github.com/tokengrove/grove/cmd/grove/process"
)

var (
	pemBlock      = regexp.MustCompile(`(?s)-----BEGIN [A-Z ]+-----.+?-----END [A-Z ]+-----`)
	writtenToFile = regexp.MustCompile(`writeToFile\s+("(?:[^"\\]|\\.)+")`)
)

// earlierOutput holds the certificates and keys in the files that a template has written before.
type earlierOutput struct {
	certificates []*x509.Certificate
	keys         [][]byte // in PEM

	needsKey, needsCA bool // the template has these fields
}

// readEarlierOutput reads the destination, and the files that writeToFile names with a literal.
func (e *execution) readEarlierOutput() (o earlierOutput) {
	source := []byte(e.template.Contents)
	if e.template.Source != "" {
		source, _ = os.ReadFile(e.template.Source) // the template was just parsed from it
	}
	o.needsKey, o.needsCA = strings.Contains(string(source), ".Key"), strings.Contains(string(source), ".CA")
	paths := []string{e.template.Destination.Path}
	for _, match := range writtenToFile.FindAllSubmatch(source, -1) {
		if path, err := strconv.Unquote(string(match[1])); err == nil {
			paths = append(paths, path)
		}
	}
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && !isDevice(path) {
			text, _ := os.ReadFile(path) // an unreadable file has nothing to reuse
			o.add(text)
		}
	}
	return o
}

func (o *earlierOutput) add(text []byte) {
	for _, encoded := range pemBlock.FindAll(text, -1) {
		switch block, _ := pem.Decode(encoded); {
		case block == nil:
		case strings.HasSuffix(block.Type, "PRIVATE KEY"):
			o.keys = append(o.keys, pem.EncodeToMemory(block))
		default:
			if c, err := x509.ParseCertificate(block.Bytes); err == nil {
				o.certificates = append(o.certificates, c)
			}
		}
	}
}

// response returns what the server has answered when it issued a certificate, or nil if the files lack a
// part that the template needs.
func (o *earlierOutput) response(leaf *x509.Certificate, isSigned bool) *api.Secret {
	data := map[string]any{
		"certificate": encodeCertificate(leaf), "serial_number": formatSerial(leaf),
		"expiration": json.Number(fmt.Sprint(leaf.NotAfter.Unix())),
	}
	for _, key := range o.keys {
		if _, err := tls.X509KeyPair([]byte(encodeCertificate(leaf)), key); err == nil && !isSigned {
			data["private_key"] = string(key)
		}
	}
	var chain []any
	for c := o.issuerOf(leaf); c != nil && !slices.Contains(chain, any(encodeCertificate(c))); c = o.issuerOf(c) {
		chain = append(chain, encodeCertificate(c))
		data["issuing_ca"], data["ca_chain"] = chain[0], chain
	}
	if o.needsKey && !isSigned && data["private_key"] == nil || o.needsCA && chain == nil {
		return nil
	}
	return &api.Secret{Data: data}
}

func (o *earlierOutput) issuerOf(c *x509.Certificate) *x509.Certificate {
	for _, issuer := range o.certificates {
		if c.CheckSignatureFrom(issuer) == nil {
			return issuer
		}
	}
	return nil
}

func encodeCertificate(c *x509.Certificate) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw}))
}

func formatSerial(c *x509.Certificate) string {
	return strings.ReplaceAll(fmt.Sprintf("% x", c.SerialNumber.Bytes()), " ", ":")
}

// reuseCertificate returns the certificate of an earlier process if it fits the request, is not due,
// and does not depend on that process's token. Otherwise it returns nil.
func (e *execution) reuseCertificate(r secretRequest) (*api.Secret, keepalive.Lifetime, error) {
	mount := credential.IssuingMount(r.target)
	if mount == "" {
		return nil, keepalive.Lifetime{}, nil
	}
	earlier := e.readEarlierOutput()
	for _, leaf := range earlier.certificates {
		life := credential.Terms{TTL: leaf.NotAfter.Sub(leaf.NotBefore)}.Lifetime(e.Threshold)
		life.End = time.Now().Add(time.Until(leaf.NotAfter))
		serial := formatSerial(leaf)
		if leaf.IsCA || slices.Contains(e.serials, serial) || time.Until(life.Replacement()) <= 0 || !fits(leaf, r.data) {
			continue
		}
		secret := earlier.response(leaf, r.data["csr"] != nil)
		if secret == nil {
			continue
		}
		if ok, err := e.isIndependent(e.ctx, mount, leaf); err != nil || ok {
			return secret, life, err
		}
	}
	return nil, keepalive.Lifetime{}, nil
}

// isIndependent reports whether a mount has issued a certificate, and has neither revoked nor tied it.
func (s *session) isIndependent(ctx context.Context, mount string, leaf *x509.Certificate) (bool, error) {
	status, err := s.Store.CertificateStatus(ctx, mount, formatSerial(leaf))
	if err != nil || status.Stored {
		return !status.Revoked && !status.Tied, err
	}
	ca, err := s.client.Logical().ReadWithContext(ctx, mount+"/cert/ca") // a role with no_store ties nothing
	if keepalive.IsRefusal(err) {
		return false, nil
	}
	if err != nil || ca == nil {
		return false, err
	}
	var authority earlierOutput
	authority.add([]byte(cmp.Or(stringsIn(ca.Data["certificate"])...)))
	return authority.issuerOf(leaf) != nil, nil
}

// fits reports whether a certificate has the requested names or key, and lasts no longer than requested.
func fits(c *x509.Certificate, data map[string]any) bool {
	argument := func(name string) string { text, _ := data[name].(string); return text }
	if ttl, err := process.ParseDuration(argument("ttl")); err == nil && ttl > 0 && time.Until(c.NotAfter) > ttl+time.Second {
		return false
	}
	if argument("csr") != "" {
		return hasKeyOf(c, argument("csr")) // the role decides whether the names of the CSR count
	}
	name := strings.ToLower(argument("common_name"))
	got := slices.Concat(c.DNSNames, c.EmailAddresses)
	for _, ip := range c.IPAddresses {
		got = append(got, ip.String())
	}
	for _, uri := range c.URIs {
		got = append(got, uri.String())
	}
	want := strings.Split(argument("alt_names")+","+argument("ip_sans")+","+argument("uri_sans"), ",")
	return strings.EqualFold(c.Subject.CommonName, name) && slices.Equal(otherNames(got, name), otherNames(want, name))
}

// otherNames normalizes alternative names, and leaves out the common name.
func otherNames(names []string, commonName string) (others []string) {
	for _, name := range names {
		if name = strings.ToLower(strings.TrimSpace(name)); net.ParseIP(name) != nil {
			name = net.ParseIP(name).String()
		}
		if name != "" && name != commonName {
			others = append(others, name)
		}
	}
	slices.Sort(others)
	return slices.Compact(others)
}

func hasKeyOf(c *x509.Certificate, csr string) bool {
	block, _ := pem.Decode([]byte(csr))
	if block == nil {
		return false
	}
	request, err := x509.ParseCertificateRequest(block.Bytes)
	key, ok := c.PublicKey.(interface{ Equal(crypto.PublicKey) bool })
	return err == nil && ok && key.Equal(request.PublicKey)
}
