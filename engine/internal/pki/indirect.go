package pki

import (
	"crypto/x509"
	"encoding/asn1"
	"slices"
	"strconv"

	"github.com/tokengrove/grove/engine"
)

var (
	oidCommonName   = asn1.ObjectIdentifier{2, 5, 4, 3}
	oidSerialNumber = asn1.ObjectIdentifier{2, 5, 4, 5}
	oidEmailAddress = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 1}
)

// indirectTTL shows policies the ttl that not_after stands for.
func indirectTTL(rq *engine.Request) []map[string]any {
	end, err := parseTime("not_after", rq.Text("not_after"))
	if err != nil || end.IsZero() {
		return nil
	}
	return []map[string]any{{"ttl": strconv.FormatInt(max(1, end.Unix()-rq.RealNow().Unix()), 10)}}
}

// verbatimParameters is indirectParameters for the paths that can copy a CSR. It shows all its names,
// including those that a role would refuse as malformed.
func verbatimParameters(rq *engine.Request) []map[string]any {
	csr, _, err := parseCSR(rq)
	if err != nil {
		return indirectTTL(rq)
	}
	n := namesOf(&x509.Certificate{
		Subject: csr.Subject, DNSNames: csr.DNSNames, EmailAddresses: csr.EmailAddresses, IPAddresses: csr.IPAddresses,
		URIs: csr.URIs,
	})
	n.serial = csr.Subject.SerialNumber
	groups, all := indirectTTL(rq), n.asParameters(rq)
	if others, _ := otherNamesOf(csr); len(others) > 0 { // no field stands for a name of an unknown type
		all["other_sans"] = others
	}
	for _, attribute := range csr.Subject.Names { // a subject can repeat an attribute
		for field, oid := range map[string]asn1.ObjectIdentifier{
			"common_name": oidCommonName, "serial_number": oidSerialNumber, "user_ids": oidUserID,
			"alt_names": oidEmailAddress,
		} {
			if text, ok := attribute.Value.(string); ok && attribute.Type.Equal(oid) {
				groups = append(groups, map[string]any{field: text})
			}
		}
	}
	return append(groups, all)
}

// indirectParameters shows policies the names that a role takes from a CSR, and indirectTTL. It returns
// nothing for values that the handler refuses.
func (e *Engine) indirectParameters(rq *engine.Request) []map[string]any {
	groups := indirectTTL(rq)
	r, err := e.role(rq)
	if err != nil {
		return groups
	}
	csr, _, err := parseCSR(rq)
	if err != nil {
		return groups
	}
	n, err := requestedNames(rq, csr, r.nameSources)
	if err != nil {
		return groups
	}
	return append(groups, n.asParameters(rq))
}

// asParameters returns the fields that would ask for n. A field is nil if it would be empty, or if the
// request has it with that value.
func (n *names) asParameters(rq *engine.Request) map[string]any {
	common, _ := parseHost(n.common)
	isCommon := func(name string) bool { return withoutFinalDot(name) == withoutFinalDot(common.String()) }
	hosts := slices.DeleteFunc(slices.Concat(n.dns, n.emails), isCommon)
	fields := map[string]any{}
	for field, text := range map[string]string{"common_name": n.common, "serial_number": n.serial} {
		if fields[field] = nil; text != "" && text != rq.Text(field) {
			fields[field] = text
		}
	}
	for field, list := range map[string][]string{
		"alt_names": hosts, "ip_sans": textsOf(n.ips), "uri_sans": n.uris,
		"other_sans": textsOf(n.others), "user_ids": n.userIDs,
	} {
		if fields[field] = nil; len(list) > 0 {
			fields[field] = list
		}
	}
	return fields
}
