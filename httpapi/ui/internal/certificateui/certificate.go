package certificateui

import (
	"cmp"
	"encoding/pem"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tokengrove/grove/httpapi/ui/internal/dependents"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// certificate is a certificate or an issuer as a search describes it.
type certificate struct {
	Mount, Issuer, Role, Accessor, Owner string
	MountType                            string `json:"mount_type"`
	Serial                               string `json:"serial_number"`
	CommonName                           string `json:"common_name"`
	Names                                []string
	Stored                               time.Time  `json:"creation_time"`
	Expires                              time.Time  `json:"expire_time"`
	Revoked                              *time.Time `json:"revocation_time"`
	IsIssuer                             bool       `json:"is_issuer"`
	IsCA                                 bool       `json:"is_ca"`
	Tied                                 bool
	Lease                                string `json:"lease_id"`
	EntityID                             string `json:"entity_id"`
	Bytes                                []byte `json:"certificate"`
	Dependents                           string `json:"-"` // of a CA
	// Signed is the record of an issuer at the mount that has signed it, which can revoke it.
	Signed *certificate `json:"-"`
}

// Name returns the name under which the pages show the certificate.
func (c *certificate) Name() string {
	return cmp.Or(c.CommonName, strings.Join(c.Names, ", "), c.Serial)
}

// OtherNames returns the names besides the common name.
func (c *certificate) OtherNames() []string {
	return slices.DeleteFunc(slices.Clone(c.Names), func(name string) bool { return name == c.CommonName })
}

// URL returns the address of the certificate's page.
func (c *certificate) URL() string { return certificateURL + "?" + c.query() }

// RevokeURL returns the address of the page that revokes the certificate.
func (c *certificate) RevokeURL() string { return revokeURL + "?" + c.query() }

func (c *certificate) query() string {
	query := url.Values{"mount": {c.Mount}, "serial_number": {c.Serial}}
	if c.IsIssuer { // issuers may share a serial number
		query.Set("issuer", c.Issuer)
	}
	return query.Encode()
}

// PEM returns an X.509 certificate in its text form, and "" for any other.
func (c *certificate) PEM() string {
	if c.MountType != "pki" {
		return ""
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Bytes}))
}

// find returns the certificate that the address names.
func find(c *page.Context) (*certificate, error) {
	issuer := c.Query("issuer")
	query := url.Values{
		"mount": {c.Query("mount")}, "serial_number": {c.Query("serial_number")},
		"is_issuer": {strconv.FormatBool(issuer != "")},
	}
	if issuer != "" {
		query.Set("issuer", issuer)
	}
	var l listing
	err := c.Read(page.Path(searchPath).Sudo(), query, &l)
	switch {
	case err != nil && page.Status(err) != http.StatusBadRequest:
		return nil, err
	case len(l.Certificates) == 0:
		return nil, page.Errorf(http.StatusNotFound, "No unexpired certificate has this mount and serial number.")
	}
	cert := l.Certificates[0]
	if cert.IsCA {
		cert.Dependents = dependents.Of(c, cert.Mount, cmp.Or(issuer, cert.Serial))
	}
	return cert, nil
}

var listCrumb = page.Crumb{Label: "Certificates", URL: listURL}

func showCertificate(c *page.Context, cert *certificate) error {
	canRevoke := cert.Revoked == nil && !cert.IsIssuer && c.Can(page.Need(revokePath, "update", "sudo"))
	return c.Render(page.View{
		Template: "certificate", Title: "Certificate", Crumbs: []page.Crumb{listCrumb},
		Data: struct {
			Certificate *certificate
			CanRevoke   bool
		}{cert, canRevoke},
	})
}

func confirmRevocation(c *page.Context, cert *certificate) error {
	return c.Render(page.View{
		Template: "revoke", Title: "Revoke certificate", Data: cert,
		Crumbs: []page.Crumb{listCrumb, {Label: "Certificate", URL: cert.URL()}},
	})
}

func revoke(c *page.Context) error {
	cert := certificate{Mount: c.Query("mount"), Serial: c.Query("serial_number")}
	body := map[string]string{"mount": cert.Mount, "serial_number": cert.Serial}
	if err := c.Write(page.Path(revokePath).Sudo(), body, nil); err != nil {
		return err
	}
	return c.RedirectWithFlash(cert.URL(), "Revoked the certificate.")
}
