package pki

import (
	"cmp"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/engine"
)

// profile holds the fields of a role that say what its certificates are good for.
type profile struct {
	KeyUsage         []string `json:"key_usage"`
	ExtKeyUsage      []string `json:"ext_key_usage"`
	ExtKeyUsageOIDs  []string `json:"ext_key_usage_oids"`
	Server           bool     `json:"server_flag"`
	Client           bool     `json:"client_flag"`
	CodeSigning      bool     `json:"code_signing_flag"`
	EmailProtection  bool     `json:"email_protection_flag"`
	Policies         []string `json:"policy_identifiers"`
	BasicConstraints bool     `json:"basic_constraints_valid_for_non_ca"`
}

var keyUsages = map[string]x509.KeyUsage{
	"DigitalSignature": x509.KeyUsageDigitalSignature, "ContentCommitment": x509.KeyUsageContentCommitment,
	"KeyEncipherment": x509.KeyUsageKeyEncipherment, "DataEncipherment": x509.KeyUsageDataEncipherment,
	"KeyAgreement": x509.KeyUsageKeyAgreement, "CertSign": x509.KeyUsageCertSign, "CRLSign": x509.KeyUsageCRLSign,
	"EncipherOnly": x509.KeyUsageEncipherOnly, "DecipherOnly": x509.KeyUsageDecipherOnly,
}

const (
	caUsages         = x509.KeyUsageCertSign | x509.KeyUsageCRLSign
	encryptionUsages = x509.KeyUsageKeyEncipherment | x509.KeyUsageDataEncipherment
	agreementUsages  = x509.KeyUsageKeyAgreement | x509.KeyUsageEncipherOnly | x509.KeyUsageDecipherOnly
)

// impossibleUsages are those that RFC 3279, RFC 8813 and RFC 8410 forbid for a type of key.
var impossibleUsages = map[string]x509.KeyUsage{
	keyRSA: agreementUsages, keyEC: encryptionUsages, keyEd25519: agreementUsages | encryptionUsages,
}

var extKeyUsages = map[string]x509.ExtKeyUsage{
	"Any": x509.ExtKeyUsageAny, "ServerAuth": x509.ExtKeyUsageServerAuth, "ClientAuth": x509.ExtKeyUsageClientAuth,
	"CodeSigning": x509.ExtKeyUsageCodeSigning, "EmailProtection": x509.ExtKeyUsageEmailProtection,
	"IPSECEndSystem": x509.ExtKeyUsageIPSECEndSystem, "IPSECTunnel": x509.ExtKeyUsageIPSECTunnel,
	"IPSECUser": x509.ExtKeyUsageIPSECUser, "TimeStamping": x509.ExtKeyUsageTimeStamping,
	"OCSPSigning":                    x509.ExtKeyUsageOCSPSigning,
	"MicrosoftServerGatedCrypto":     x509.ExtKeyUsageMicrosoftServerGatedCrypto,
	"NetscapeServerGatedCrypto":      x509.ExtKeyUsageNetscapeServerGatedCrypto,
	"MicrosoftCommercialCodeSigning": x509.ExtKeyUsageMicrosoftCommercialCodeSigning,
	"MicrosoftKernelCodeSigning":     x509.ExtKeyUsageMicrosoftKernelCodeSigning,
}

// parseUsages looks up names in any letter case.
func parseUsages[T comparable](names []string, known map[string]T) (all []T, unknown []string) {
	for _, name := range names {
		usage, found := known[name]
		for candidate := range known {
			if !found && strings.EqualFold(candidate, strings.TrimSpace(name)) {
				usage, found = known[candidate], true
			}
		}
		if found {
			all = appendNew(all, usage)
		} else {
			unknown = append(unknown, name)
		}
	}
	return all, unknown
}

// warnings names the usages that no certificate gets.
func (p *profile) warnings(isCA bool) (warnings []string) {
	named, unknown := parseUsages(p.KeyUsage, keyUsages)
	_, unknownExtended := parseUsages(p.ExtKeyUsage, extKeyUsages)
	if all := strings.Join(slices.Concat(unknown, unknownExtended), ", "); all != "" {
		warnings = append(warnings, fmt.Sprintf("Unknown names in key_usage or ext_key_usage have no effect: %.200q.", all))
	}
	if !isCA && slices.ContainsFunc(named, func(u x509.KeyUsage) bool { return u&caUsages != 0 }) {
		warnings = append(warnings, "Only a CA gets the key usages CertSign and CRLSign: use sign-intermediate.")
	}
	return warnings
}

func appendNew[T comparable](list []T, v T) []T {
	if slices.Contains(list, v) {
		return list
	}
	return append(list, v)
}

func (p *profile) check() error {
	var split []string
	for _, text := range p.Policies {
		var objects []json.RawMessage
		switch {
		case json.Unmarshal([]byte(text), &objects) == nil: // as Terraform's provider sends them
			for _, o := range objects {
				split = append(split, string(o))
			}
		case strings.HasPrefix(text, "{"):
			split = append(split, text)
		default:
			split = append(split, strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ' ' })...)
		}
	}
	p.Policies = split
	return p.apply(&x509.Certificate{}, "")
}

// apply writes the profile into the certificate for a type of key.
func (p *profile) apply(c *x509.Certificate, keyType string) error {
	named, _ := parseUsages(p.KeyUsage, keyUsages)
	for _, usage := range named {
		c.KeyUsage |= usage &^ caUsages // a CA has them already
	}
	if len(withoutEmpty(p.KeyUsage)) > 0 { // one must remain: without the extension, the key could do everything
		c.KeyUsage = cmp.Or(c.KeyUsage&^impossibleUsages[keyType], c.KeyUsage, x509.KeyUsageDigitalSignature)
	}
	c.BasicConstraintsValid = c.IsCA || p.BasicConstraints
	if err := p.applyExtKeyUsages(c); err != nil {
		return err
	}
	return addPolicies(c, p.Policies)
}

func (p *profile) applyExtKeyUsages(c *x509.Certificate) error {
	var unknown []string
	c.ExtKeyUsage, unknown = parseUsages(p.ExtKeyUsage, extKeyUsages)
	for usage, on := range []bool{
		x509.ExtKeyUsageServerAuth: p.Server, x509.ExtKeyUsageClientAuth: p.Client,
		x509.ExtKeyUsageCodeSigning: p.CodeSigning, x509.ExtKeyUsageEmailProtection: p.EmailProtection,
	} {
		if on {
			c.ExtKeyUsage = appendNew(c.ExtKeyUsage, x509.ExtKeyUsage(usage))
		}
	}
	for _, text := range p.ExtKeyUsageOIDs {
		oid, err := parseOID("ext_key_usage_oids", text)
		if err != nil {
			return err
		}
		c.UnknownExtKeyUsage = append(c.UnknownExtKeyUsage, oid)
	}
	if len(unknown) > 0 && len(c.ExtKeyUsage)+len(c.UnknownExtKeyUsage) == 0 { // it would be valid for every purpose
		return checkChoice("ext_key_usage", unknown[0], slices.Sorted(maps.Keys(extKeyUsages))...)
	}
	return nil
}

const maxOIDBytes = 200

func parseOID(field, text string) (oid asn1.ObjectIdentifier, err error) {
	if len(text) <= maxOIDBytes {
		for part := range strings.SplitSeq(text, ".") {
			n, _ := strconv.ParseUint(part, 10, 31) // a failure shows in the comparison below
			oid = append(oid, int(n))
		}
	}
	if _, err := asn1.Marshal(oid); err != nil || oid.String() != text {
		return nil, engine.Invalid("%s needs an OID such as 1.3.6.1.4.1.32473.1, got %.100q", field, text)
	}
	return oid, nil
}

var (
	oidPolicies   = asn1.ObjectIdentifier{2, 5, 29, 32}
	oidCPS        = asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 7, 2, 1}
	oidUserNotice = asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 7, 2, 2}
)

// policyInformation and policyQualifier are the structures of RFC 5280, 4.2.1.4.
type (
	policyInformation struct {
		ID         asn1.ObjectIdentifier
		Qualifiers []policyQualifier `asn1:"omitempty"`
	}
	policyQualifier struct {
		ID     asn1.ObjectIdentifier
		CPS    string `asn1:"optional,ia5"`
		Notice struct {
			Text string `asn1:"utf8"`
		} `asn1:"optional"`
	}
)

func addPolicies(c *x509.Certificate, texts []string) error {
	if len(texts) == 0 {
		return nil
	}
	policies := make([]policyInformation, len(texts))
	for n, text := range texts {
		var err error
		if policies[n], err = parsePolicy(text); err != nil {
			return err
		}
	}
	value, err := asn1.Marshal(policies)
	c.ExtraExtensions = append(c.ExtraExtensions, pkix.Extension{Id: oidPolicies, Value: value})
	return err
}

func parsePolicy(text string) (p policyInformation, err error) {
	var fields struct{ OID, CPS, Notice string }
	if json.Unmarshal([]byte(text), &fields) != nil {
		fields.OID = text
	}
	if fields.CPS != "" {
		if !isPrintableASCII(fields.CPS) {
			return p, engine.Invalid("the cps of a policy must be a URL in ASCII, got %.100q", fields.CPS)
		}
		p.Qualifiers = append(p.Qualifiers, policyQualifier{ID: oidCPS, CPS: fields.CPS})
	}
	if fields.Notice != "" {
		q := policyQualifier{ID: oidUserNotice}
		q.Notice.Text = fields.Notice
		p.Qualifiers = append(p.Qualifiers, q)
	}
	p.ID, err = parseOID("policy_identifiers", fields.OID)
	return p, err
}
