package cert

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/hex"
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
)

// nameConstraints maps each allowed_* field to the certificate values that its patterns apply to.
var nameConstraints = map[string]func(c *x509.Certificate) []string{
	"allowed_names": func(c *x509.Certificate) []string {
		return slices.Concat(commonName(c), c.DNSNames, c.EmailAddresses)
	},
	"allowed_common_names":         commonName,
	"allowed_dns_sans":             func(c *x509.Certificate) []string { return c.DNSNames },
	"allowed_email_sans":           func(c *x509.Certificate) []string { return c.EmailAddresses },
	"allowed_uri_sans":             uris,
	"allowed_organizational_units": func(c *x509.Certificate) []string { return c.Subject.OrganizationalUnit },
}

func commonName(c *x509.Certificate) []string { return []string{c.Subject.CommonName} }

func uris(c *x509.Certificate) []string {
	var all []string
	for _, u := range c.URIs {
		all = append(all, u.String())
	}
	return all
}

// nameFields are the keys of nameConstraints, in the order of clientNames.
var nameFields = slices.Sorted(maps.Keys(nameConstraints))

// clientNames holds the values of a certificate for each of nameFields.
type clientNames [][]string

func namesOf(c *x509.Certificate) (names clientNames) {
	for _, field := range nameFields {
		names = append(names, nameConstraints[field](c))
	}
	return names
}

// constraints are the demands of an entry on the client's certificate.
type constraints struct {
	patterns [][]string // for each of nameFields
	required []string
}

func (e *entry) constraints() constraints {
	c := constraints{patterns: make([][]string, len(nameFields)), required: e.Required}
	for i, field := range nameFields {
		c.patterns[i] = e.Allowed[field]
	}
	return c
}

// exactNames returns names of which every allowed certificate has one, or nil if each field is empty or
// has a wildcard.
func (e constraints) exactNames() []string {
	hasWildcard := func(pattern string) bool { return strings.Contains(pattern, "*") }
	for _, patterns := range e.patterns {
		if len(patterns) > 0 && !slices.ContainsFunc(patterns, hasWildcard) {
			return patterns
		}
	}
	return nil
}

// allows reports whether a certificate matches at least one pattern of each non-empty allowed_* field
// and has all required extensions.
func (e constraints) allows(budget *engine.MatchBudget, names clientNames, extensions clientExtensions) (bool, error) {
	for i, patterns := range e.patterns {
		err := budget.Spend(nameFields[i], patterns, names[i])
		if err != nil || (len(patterns) > 0 && !matchesAny(patterns, names[i])) {
			return false, err
		}
	}
	for _, text := range e.required {
		r, valid := parseRequiredExtension(text)
		x, present := extensions[r.oid]
		if !valid || !present {
			return false, nil
		}
		pattern, value := r.pattern, x.text
		if r.hex {
			pattern, value = strings.ToLower(r.pattern), x.hex
		}
		err := budget.Spend("required_extensions", []string{pattern}, []string{value})
		if err != nil || !engine.Glob(pattern, value) {
			return false, err
		}
	}
	return true, nil
}

func matchesAny(patterns, in []string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool {
		return slices.ContainsFunc(in, func(s string) bool { return engine.Glob(p, s) })
	})
}

// requiredExtension is an extension that a certificate must have.
type requiredExtension struct {
	oid, pattern string
	// hex matches the pattern against the hex-encoded raw value instead of the decoded string.
	hex bool
}

func parseRequiredExtension(text string) (r requiredExtension, ok bool) {
	text, r.hex = strings.CutPrefix(text, "hex:")
	r.oid, r.pattern, ok = strings.Cut(text, ":")
	return r, ok && r.oid != ""
}

// clientExtensions holds the values of a certificate's extensions by their OIDs, which are unique.
type clientExtensions map[string]extensionValue

type extensionValue struct{ text, hex string }

func extensionsOf(c *x509.Certificate) clientExtensions {
	all := clientExtensions{}
	for _, x := range c.Extensions {
		all[x.Id.String()] = extensionValue{extensionText(x), hex.EncodeToString(x.Value)}
	}
	return all
}

// extensionText returns the value of an extension, or "" if it is not an ASN.1 string.
func extensionText(x pkix.Extension) string {
	var s string
	if _, err := asn1.Unmarshal(x.Value, &s); err != nil {
		return ""
	}
	return s
}

// metadata returns the token metadata for a login with c.
func (e *entry) metadata(c *x509.Certificate) map[string]string {
	m := map[string]string{
		"cert_name": e.name, "common_name": c.Subject.CommonName, "serial_number": c.SerialNumber.String(),
		"subject_key_id": colonHex(c.SubjectKeyId), "authority_key_id": colonHex(c.AuthorityKeyId),
	}
	listed := slices.Sorted(slices.Values(e.Metadata))
	for _, x := range c.Extensions {
		oid := x.Id.String()
		if _, found := slices.BinarySearch(listed, oid); found {
			// Policy templates do not allow dots.
			m[strings.ReplaceAll(oid, ".", "-")] = extensionText(x)
		}
	}
	return m
}

// colonHex formats bytes as "0a:ff".
func colonHex(b []byte) string { return engine.Serial(b).String() }
