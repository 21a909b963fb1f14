package pki

import (
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"net/url"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
)

// urls are the addresses that new certificates name.
type urls struct {
	Issuing  []string `json:"issuing_certificates"`
	CRL      []string `json:"crl_distribution_points"`
	OCSP     []string `json:"ocsp_servers"`
	DeltaCRL []string `json:"delta_crl_distribution_points"`
}

type urlConfig struct {
	urls
	Templating bool `json:"enable_templating"`
}

func urlGroup(templatingField string) engine.Group {
	return engine.Group{Title: "URLs in new certificates", Fields: []engine.Field{
		{Name: "issuing_certificates", Kind: engine.Strings, Help: "URLs of the issuer's certificate."},
		{Name: "crl_distribution_points", Kind: engine.Strings, Help: "URLs of the CRL."},
		{Name: "ocsp_servers", Kind: engine.Strings, Help: "URLs of the OCSP responder."},
		{Name: templatingField, Kind: engine.Boolean,
			Help: "Replaces {{issuer_id}}, {{cluster_path}} and {{cluster_aia_path}} in the URLs."},
		{Name: "delta_crl_distribution_points", Kind: engine.Strings, Help: "URLs of the delta CRL."},
	}}
}

var urlSchema = &engine.Schema{
	Noun:   "URL settings",
	Help:   "The addresses at which the holders of new certificates find the issuer, the CRL and OCSP.",
	Echoes: true,
	Groups: []engine.Group{urlGroup("enable_templating")},
}

// clusterConfig holds the values of the templates in URLs.
type clusterConfig struct {
	Path    string `json:"path"`
	AIAPath string `json:"aia_path"`
}

var clusterSchema = &engine.Schema{
	Noun:   "cluster address",
	Help:   "The addresses of this mount, for templates in URLs.",
	Echoes: true,
	Groups: []engine.Group{{Title: "Addresses", Fields: []engine.Field{
		{Name: "path", Kind: engine.Text, Help: "The value of {{cluster_path}}, such as https://grove.example.com/v1/pki."},
		{Name: "aia_path", Kind: engine.Text, Help: "The value of {{cluster_aia_path}}, usually an http URL."},
	}}},
}

func checkURL(text string) error {
	u, err := url.Parse(text)
	if err != nil || u.Scheme == "" || u.Host == "" && u.Scheme != "ldap" || !isPrintableASCII(text) ||
		len(text) > maxNameBytes || strings.Contains(text, "{{") {
		return engine.Invalid("%.200q is not a URL such as http://grove.example.com/v1/pki/crl; "+
			"a template needs templating to be enabled, and its value in config/cluster", text)
	}
	return nil
}

func (u urls) all() []string { return slices.Concat(u.Issuing, u.CRL, u.OCSP, u.DeltaCRL) }

func (u urls) check(templating bool) error {
	const sample = "http://example.com"
	_, err := expandURLs(u.all(), templating, clusterConfig{sample, sample}, "id")
	return err
}

// expandURLs fills in the templates of a list and checks the results.
func expandURLs(list []string, templating bool, c clusterConfig, id issuerID) ([]string, error) {
	list = slices.Clone(list)
	values := [][2]string{{"{{issuer_id}}", string(id)}, {"{{cluster_path}}", c.Path}, {"{{cluster_aia_path}}", c.AIAPath}}
	size := 0
	for n := range list {
		for _, v := range values {
			if templating && v[1] != "" {
				list[n] = strings.ReplaceAll(list[n], v[0], v[1])
			}
		}
		if err := checkURL(list[n]); err != nil {
			return nil, err
		}
		if size += len(list[n]); size > maxDERBytes {
			return nil, engine.Invalid("the URLs do not fit into a certificate, which may have %d bytes", maxDERBytes)
		}
	}
	return list, nil
}

// addURLs writes the URLs of an issuer, or else those of the mount, into a certificate. After an error,
// the certificate has none.
func (a *authority) addURLs(c *x509.Certificate, i *issuer) (err error) {
	u, templating := i.urls, i.Templating
	if len(u.all()) == 0 {
		u, templating = a.URLs.urls, a.URLs.Templating
	}
	for _, list := range []*[]string{&u.Issuing, &u.CRL, &u.OCSP, &u.DeltaCRL} {
		if *list, err = expandURLs(*list, templating, a.Cluster, i.ID); err != nil {
			return err
		}
	}
	c.IssuingCertificateURL, c.CRLDistributionPoints, c.OCSPServer = u.Issuing, u.CRL, u.OCSP
	return addDeltaURLs(c, u.DeltaCRL)
}

// distributionPoint is the structure of RFC 5280, 4.2.1.13.
type distributionPoint struct {
	Name struct {
		Full []asn1.RawValue `asn1:"tag:0"`
	} `asn1:"tag:0"`
}

func addDeltaURLs(c *x509.Certificate, list []string) error {
	if len(list) == 0 {
		return nil
	}
	points := make([]distributionPoint, len(list))
	for n, text := range list {
		points[n].Name.Full = []asn1.RawValue{{Class: asn1.ClassContextSpecific, Tag: tagURI, Bytes: []byte(text)}}
	}
	value, err := asn1.Marshal(points)
	c.ExtraExtensions = append(c.ExtraExtensions, pkix.Extension{Id: oidFreshestCRL, Value: value})
	return err
}

func readURLs(a *authority, _ *engine.Request) (*engine.Response, error) {
	return respondWith(&a.URLs, urlSchema)
}

func writeURLs(_ context.Context, a *authority, rq *engine.Request) (*engine.Response, error) {
	if err := update(&a.URLs, urlSchema, rq); err != nil {
		return nil, err
	}
	if err := a.URLs.check(a.URLs.Templating); err != nil {
		return nil, err
	}
	return readURLs(a, rq)
}

func readCluster(a *authority, _ *engine.Request) (*engine.Response, error) {
	return respondWith(&a.Cluster, clusterSchema)
}

func writeCluster(_ context.Context, a *authority, rq *engine.Request) (*engine.Response, error) {
	if err := update(&a.Cluster, clusterSchema, rq); err != nil {
		return nil, err
	}
	for _, text := range withoutEmpty([]string{a.Cluster.Path, a.Cluster.AIAPath}) {
		if err := checkURL(text); err != nil {
			return nil, err
		}
	}
	return readCluster(a, rq)
}
