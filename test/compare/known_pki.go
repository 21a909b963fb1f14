package main

import (
	"cmp"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

const (
	commonNameInput = `(request|csr)\.common_name`
	nameInput       = commonNameInput + `|request\.alt_names|csr\.dns`
	namesField      = `(certificate|csr)\.names`
	endField        = `certificate\.not_after|expiration`
	caSteps         = "root|intermediate|sign-intermediate"
	irregularName   = `dns:(\*|(w\*|a_b)\.example\.com)`
	wideSpaceName   = "dns:xn--p6j425j4fc9u1bcu4a"
	caOptionsRow    = "options of signatures and CAs"
)

var knownInPKI = []knownKind{
	known("spelling of names", "lower case, no final dot", inField(namesField, ".*", ".*"), sameNamesExcept("", "")),
	known("spelling of names", "a common name with a wide space is no DNS name",
		inField(namesField, ".*", ".*"), withInput(commonNameInput, ".*\u3000.*"),
		sameNamesExcept(irregularName, wideSpaceName)),
	known("spelling of names", "a role allows other letter case",
		anyOf(onlyPeerRefuses(`name WWW\.Example\.COM not allowed`),
			allOf(withInput(`role\.allowed_domains`, "EXAMPLE.com"), onlyPeerRefuses(`example\.com not allowed`)))),
	known("irregular DNS names", "a wildcard or an underscore", inField(namesField, ".*", ".*"),
		sameNamesExcept(irregularName, "")),
	known("irregular DNS names", "a blank after a comma", withInput(`request\.alt_names`, ".*, a.*"),
		inField(namesField, ".*", ".*"), sameNamesExcept(irregularName+`|dns:a\.example\.com`, wideSpaceName)),
	known("an empty subject", "critical names",
		anyOf(withInput(commonNameInput, ""), withInput(`role\.use_csr_common_name`, "false")),
		anyOf(inStep("intermediate"), withInput(`request\.other_sans`, ".+")),
		inField(namesField, ".* critical", ".*"), sameNamesExcept(irregularName+"|critical", "")),
	known("malformed names", "a space at the start", withInput(commonNameInput, " .*"),
		onlyGroveRefuses("common name .* not allowed")),
	known("globs", "a URI on another host",
		withInput(`request\.uri_sans`, `https://example\.net/.*`),
		withInput(`role\.allowed_uri_sans`, `https://\*.*`), onlyGroveRefuses("URI")),

	known("`not_after` in a request", "capped by max_ttl", inStep("issue|sign|sign-verbatim"),
		inField(endField, ".*", ".*"), groveIsEarlier,
		anyOf(withInput(`request\.not_after`, `\+9000h`),
			allOf(withInput(`request\.not_after`, ".+"), withInput(`role\.max_ttl`, "30m|100h")))),
	known("`not_after` in a request", "in the past", withInput(`request\.not_after`, "-.*"),
		onlyGroveRefuses("past or before its start")),
	known("`not_before`", "applies to CSRs and roots",
		inStep("root|sign.*"), withInput(`(request|role)\.not_before`, ".+"),
		inField(`(certificate\.)?not_before`, "2.*", "2.*")),
	known("`not_before`", "a start at or after the end", inStep("root|sign.*"),
		withInput(`(request|role)\.not_before`, `\+.*`), onlyGroveRefuses("past or before its start")),

	known("key usages", "a leaf omits some", inStep("issue|sign|sign-verbatim"),
		inField(`certificate\.key_usage`, ".*", ".*"), omitsForbiddenUsages),
	known("`ext_key_usage`", "no usage remains", withInput(`.*\.ext_key_usage`, "Unknown"),
		onlyGroveRefuses("ext_key_usage must be one of")),
	known("`ext_key_usage`", "a malformed OID", withInput(`.*\.ext_key_usage_oids`, "x"),
		onlyGroveRefuses("ext_key_usage_oids needs an OID")),

	known("`sign-verbatim`", "usages of a CA", inStep("sign-verbatim"), onlyGroveRefuses("does not grant the usages"),
		anyOf(withInput(`csr\.extension`, "cert-sign"), withInput(`request\.ext_key_usage`, "OCSPSigning"))),
	known("`sign-verbatim`", "the key ID of a CSR", inStep("sign-verbatim"), ownKeyID),
	known("`sign-verbatim`", "the role's end", inStep("sign-verbatim"), anyOf(
		allOf(withInput(`role\.not_after`, ".+"),
			anyOf(inField(endField, "2.*", "2.*"), onlyGroveRefuses("not_after|beyond the expiration"))),
		allOf(withInput(`role\.not_(after|before)_bound`, ".+"), onlyGroveRefuses("not_after|not_before")))),
	known("`sign-intermediate`", "the key ID of a CSR", inStep("sign-intermediate"), ownKeyID),
	known("`sign-intermediate`", "the key usages of a CSR", inStep("sign-intermediate"),
		withInput(`request\.use_csr_values`, "true"),
		withInput(`csr\.extension`, "signature"), inField(`certificate\.key_usage`, "0x[67]. .*", "0x1 .*")),
	known("`sign-intermediate`", "a path length below the issuer's", inStep("sign-intermediate"),
		withInput(`path\.issuer`, "intermediate"),
		inField(`certificate\.basic_constraints`, "30060101ff020100 critical", ".*")),
	known("`sign-intermediate`", "an end with the issuer", inStep("sign-intermediate"),
		withInput(`path\.issuer`, "short"), inField(endField, ".*", ".*"), groveIsEarlier),

	known(caOptionsRow, "PSS of an RSA issuer", withInput(`.*\.use_pss`, "true"),
		inField(`certificate\.algorithm`, ".*-RSAPSS", ".*-RSA")),
	known(caOptionsRow, "the hash of an RSA issuer",
		withInput(`.*\.signature_bits`, "384|512"), inField(`certificate\.algorithm`, "SHA(384|512)-RSA", "SHA256-RSA")),
	known(caOptionsRow, "usages of a CA", inStep(caSteps), anyOf(
		allOf(withInput(`request\.key_usage`, ".+"), inField(`certificate\.key_usage`, "0x[67]. .*", "0x6[01] .*")),
		allOf(withInput(`request\.ext_key_usage(_oids)?`, ".+"), inField(`certificate\.ext_key_usage`, ".*", absent)))),
	known("`signature_bits` with an EC issuer", "the hash of the curve",
		inField(`certificate\.algorithm`, "ECDSA-.*", "ECDSA-.*"),
		anyOf(withInput(`.*\.signature_bits`, "256|384|512"), withInput(`csr\.key`, "rsa"))),

	known("expired certificates", "an unknown serial number", inStep("revoke"),
		withInput(`revoke\.origin`, "unstored|imported|expired|foreign"),
		onlyPeerRefuses("certificate with serial .* not found")),
	known("mistakes of a client", "400 for 500", peerSays500),

	known(additions, "fields of a role", inStep("role"),
		inField("revoke_with_token|serial_number_source", "false|json-csr", absent)),
	known(additions, "a role reads back as written", inStep("role"), anyOf(
		allOf(inField("allow_token_displayname|signature_bits", ".*", `false|\d+`), readsBackAsWritten),
		allOf(inField("policy_identifiers", ".*", ".*"), samePolicies))),
	known(additions, "not_before of a CA", inStep(caSteps), inField("not_before", ".*", absent)),
	known(additions, "a chain without its root", withInput(`request\.remove_roots_from_chain`, "true"), anyOf(
		inField("ca_chain", `\[\]`, absent),
		func(d difference) bool {
			return d.field == "certificate" && d.grove == strings.Replace(d.peer, "CERTIFICATE, ", "", 1)
		})),
	known(additions, "PKCS #8 in a bundle", withInput(`request\.private_key_format`, "pkcs8"),
		inField("certificate|csr", ".*", "EC .*"),
		func(d difference) bool { return d.grove == strings.Replace(d.peer, "EC ", "", 1) }),
	known(additions, "an empty text", anyOf(
		allOf(withInput(`request\.format`, ""), onlyPeerRefuses(`"format" path parameter`)),
		allOf(withInput(`request\.not_(after|before)`, ""),
			onlyPeerRefuses(`parsing time ""|not_(after|before)_bound is set to`)),
		allOf(withInput(`request\.(key|issuer)_name`, ""), onlyPeerRefuses("(key|issuer) name")))),
	known(additions, "an invalid field without effect", anyOf(
		allOf(inStep("intermediate"), onlyPeerRefuses(`field "ttl"|parsing time`)),
		allOf(withInput(`request\.use_csr_values`, "true"), onlyPeerRefuses("not a valid IP address|other SAN")),
		allOf(withInput(`.*\.signature_bits`, "100"), onlyPeerRefuses("unsupported hash signature algorithm")))),
	known(additions, "a serial number without colons", withInput(`revoke\.by`, "plain hex"),
		onlyPeerRefuses("serial .* not found")),
	known(additions, "a list for a text", withInput(`request\.alt_names`, `\[.*`), onlyPeerRefuses(`field "alt_names"`)),
	known(additions, "a name that is no valid DNS name", anyOf(
		allOf(withInput(nameInput, `a\.\..*|a{64}\..*|.*\.`), onlyPeerRefuses("idna: invalid label")),
		allOf(withInput(`role\.cn_validations`, "disabled"),
			onlyPeerRefuses(`alternate name www\.example\.com\. not allowed`)),
		allOf(withInput(`role\.enforce_hostnames`, "false"), onlyPeerRefuses(`common name a\.\*\.example\.com not allowed`)),
		allOf(anyOf(inStep(caSteps+"|sign-verbatim"), withInput(`role\.(allow_any_name|cn_validations)`, "true|disabled")),
			onlyPeerRefuses(`(a@b@|a\.\*\.)example\.com not allowed`)))),
}

var ownKeyID = allOf(withInput(`csr\.extension`, "key-id"), inField(`certificate\.key_id_size`, "20", "2"))

// groveIsEarlier compares two times, whose texts are in UTC.
func groveIsEarlier(d difference) bool { return d.peer != absent && d.grove < d.peer }

// sameNamesExcept requires that Grove has the peer's names in its own spelling, apart from the
// names that match the pattern of their side.
func sameNamesExcept(grove, peer string) condition {
	onlyGrove, onlyPeer := whole(grove), whole(peer)
	split := func(text string) []string {
		return slices.DeleteFunc(strings.Fields(strings.Trim(text, `"`)), func(name string) bool { return name == absent })
	}
	return func(d difference) bool {
		groves, peers := split(d.grove), split(d.peer)
		for i, name := range peers {
			if strings.HasPrefix(name, "dns:") {
				peers[i] = strings.ToLower(strings.TrimSuffix(name, "."))
			}
		}
		return !slices.ContainsFunc(groves,
			func(name string) bool { return !slices.Contains(peers, name) && !onlyGrove(name) }) &&
			!slices.ContainsFunc(peers, func(name string) bool { return !slices.Contains(groves, name) && !onlyPeer(name) })
	}
}

// omitsForbiddenUsages requires exactly those of the peer's usages that a leaf with this key may have.
func omitsForbiddenUsages(d difference) bool {
	const encryption = x509.KeyUsageKeyEncipherment | x509.KeyUsageDataEncipherment
	forbidden := map[string]x509.KeyUsage{
		"RSA": x509.KeyUsageKeyAgreement, "ECDSA": encryption, "Ed25519": encryption | x509.KeyUsageKeyAgreement,
	}
	var usages x509.KeyUsage
	var key string
	if _, err := fmt.Sscanf(strings.Trim(d.peer, `"`), "%v for %s", &usages, &key); err != nil || usages == 0 {
		return false
	}
	usages &^= forbidden[key] | x509.KeyUsageCertSign | x509.KeyUsageCRLSign
	return d.grove == fmt.Sprintf(`"%#x for %s"`, int(max(usages, x509.KeyUsageDigitalSignature)), key)
}

func readsBackAsWritten(d difference) bool {
	return d.grove == cmp.Or(d.inputs.text("role."+d.field), "0")
}

// samePolicies ignores the order of the keys in policies that are JSON objects.
func samePolicies(d difference) bool {
	normalize := func(list string) string {
		var texts []string
		var policies []object
		if json.Unmarshal([]byte(list), &texts) != nil || len(texts) == 0 ||
			json.Unmarshal([]byte("["+strings.Join(texts, ",")+"]"), &policies) != nil {
			return list
		}
		return encode(policies)
	}
	return normalize(d.grove) == normalize(d.peer)
}
