package main

import "strings"

const (
	usualName = "www.example.com"
	upn       = "1.3.6.1.4.1.311.20.2.3"
)

// A date such as "+24h" is relative to the start of its case; see withDates.
var (
	roleNameRules = choices{
		"allowed_domains": {
			"example.com,example.org", []string{"example.com", usualName}, "*.example.com", "w*.example.com",
			"EXAMPLE.com", "example.org, example.com", "*", "example.com.", "example.com,web-*", "",
		},
		"allow_any_name": {true, "true"}, "allow_bare_domains": {true}, "allow_glob_domains": {true},
		"allow_subdomains": {false, true}, "allow_localhost": {false}, "allow_wildcard_certificates": {false},
		"enforce_hostnames": {false}, "allow_ip_sans": {false}, "require_cn": {false},
		"allowed_ip_sans_cidr":   {"192.0.2.0/24"},
		"allowed_uri_sans":       {"", "spiffe://example.com/*", "spiffe://*", "https://*.example.com/*"},
		"allowed_other_sans":     {"", upn + ";UTF8:*", upn + ";utf8:*@example.com"},
		"allowed_serial_numbers": {"", "A*"}, "allowed_user_ids": {"", "alice", "a*"},
		"cn_validations":      {"disabled", "email", "hostname", "", "Email,hostname"},
		"use_csr_common_name": {false}, "use_csr_sans": {false},
		"allowed_domains_template": {true}, "allowed_uri_sans_template": {true},
	}
	openRole    = choices{"allow_any_name": {true}, "enforce_hostnames": {false}, "require_cn": {false}}
	roleProfile = choices{
		"ttl": {"1h", 7200, "2d", 0, "", "20000h"}, "max_ttl": {"30m", "100h", 0, "20000h"},
		"not_before_duration": {"10m", 0, "1h"}, "not_after": {"+24h", "+9000h", ""}, "not_before": {"-1h", "+10m"},
		"not_after_bound": {"permit", "forbid", "ttl-limited", "+48h"}, "not_before_bound": {"permit", "forbid", "duration"},
		"key_bits": {0, 224, 256, "384", 521, 2048}, "key_type": {"ed25519", "ec"},
		"server_flag": {false}, "client_flag": {false}, "code_signing_flag": {true}, "email_protection_flag": {true},
		"policy_identifiers": {"1.2.3.4", []string{"1.2.3", "2.23.140.1.2.1"}, "",
			`[{"oid":"1.2.3","notice":"n","cps":"https://example.com"}]`},
		"no_store": {true}, "generate_lease": {true}, "basic_constraints_valid_for_non_ca": {true},
		"issuer_ref":              {"ed25519", "rsa", "intermediate", "short", "default", "", "missing"},
		"allow_token_displayname": {false, true}, "unknown": {1},
	}
	usages = choices{
		"key_usage": {
			"DigitalSignature", "digitalsignature, KeyAgreement", []string{}, "", "ContentCommitment",
			"KeyEncipherment,DataEncipherment", "CertSign,CRLSign", "DigitalSignature,Unknown",
		},
		"ext_key_usage":      {"ServerAuth", []string{"clientauth", "TimeStamping"}, "Any", "OCSPSigning", "Unknown", ""},
		"ext_key_usage_oids": {"1.3.6.1.4.1.311.20.2.2", "1.3.6.1.5.5.7.3.1", "", "x"},
		"signature_bits":     {0, 256, 384, 512, 100}, "use_pss": {true},
	}
	subjectFields = choices{
		"organization": {"Example", "Example, Inc.", []string{"B", "A"}, ""}, "ou": {"ops", "b,a,b", "Ops,ops"},
		"country": {"DE", "Germany"}, "locality": {"Köln"}, "province": {" Bavaria "},
		"street_address": {"1 Main St"}, "postal_code": {"12345", 12345},
	}
	commonNames = choices{"common_name": {
		"api.example.com", "a.b.example.com", "example.com", "*.example.com", "w*.example.com", "a.*.example.com",
		"WWW.Example.COM", "www.example.com.", "_srv.example.com", "-a.example.com", "a..example.com", " a.example.com",
		"bücher.example.com", "xn--bcher-kva.example.com", "localhost", "*.localhost", "a.localhost", "web-1",
		"alice@example.com", "Alice@mail.example.com", "ceo@web-x.com", "a@b@example.com", "192.0.2.1", "example.net",
		"notexample.com", "Alice Smith", "山田\u3000太郎", "system:node:a", "*", "", nil,
		strings.Repeat("a", 60) + ".example.com",
		strings.Repeat("a", 64) + ".example.com",
	}}
	requestNames = choices{
		"alt_names": {
			"a.example.com", "b.example.com, a.example.com", "a.example.com,,a.example.com", usualName, "A.example.com",
			"*.example.com", "localhost", "bob@mail.example.com", "example.net", "a.example.com.", "a b.example.com",
			"a_b.example.com", "192.0.2.1", "bücher.example.com", "", []string{"a.example.com"},
		},
		"ip_sans": {"192.0.2.1", "198.51.100.1, 2001:db8::1", []string{"192.0.2.1", "192.0.2.1"},
			"::ffff:192.0.2.1", "", "x"},
		"uri_sans": {"spiffe://example.com/a/b", "https://a.example.com/x?y=1", "urn:example:a", "relative", "",
			"https://example.net/.example.com/"},
		"other_sans":    {upn + ";UTF8:alice@example.com", upn + ";utf-8:bob", "1.2.3;UTF8:", "1.2.3;IA5:a", ""},
		"serial_number": {"A1", "b 2", ""}, "user_ids": {"alice", "bob,alice", ""}, "exclude_cn_from_sans": {true, "false"},
	}
	requestOptions = choices{
		"ttl":       {"10m", 3600, "3600", "1d", "1.5h", "200h", "20000h", 0, "", "-1h", "soon"},
		"not_after": {"+2h", "+200h", "+9000h", "-1h", "", "tomorrow"}, "not_before": {"-2h", "+5m", ""},
		"format":                  {"pem", "der", "pem_bundle", "pem_bundle", "PEM", ""},
		"private_key_format":      {"pkcs8", "pkcs8", "der", "pem", "", "x"},
		"remove_roots_from_chain": {true}, "unknown": {"x"},
	}
	csrFields = choices{
		"key": {"p384", "p224", "ed25519", "rsa", "rsa1024"}, "organization": {"Requester"}, "serial_number": {"A7"},
		"dns": {"a.example.com", usualName + ",b.example.com", "A.example.com", "*.example.com", "example.net",
			"a_b.example.com"},
		"email": {"bob@mail.example.com"}, "ip": {"192.0.2.9", "2001:db8::9"}, "uri": {"spiffe://example.com/csr"},
		"extension": {"ca", "leaf", "signature", "cert-sign", "key-id", "client-auth", "private"},
		"file":      {"crlf", "keytool", "comment", "wrong signature"},
	}
	issuers   = choices{"issuer": {"default", "ed25519", "rsa", "intermediate", "short"}}
	caOptions = choices{
		"max_path_length": {-1, 0, 1, 5}, "permitted_dns_domains": {"example.com", ".example.com,example.org", ""},
		"not_before_duration": {"1h", 0},
	}
	caKeys = choices{
		"key_type": {"ed25519", "ec", "dsa"}, "key_bits": {0, 224, 256, 384, 2048},
		"key_name": {"key-1", "", "default", "a b"}, "issuer_name": {"root-1", "", "a.b", "default"},
	}
	caMounts    = choices{"type": {"exported"}, "urls": {true}}
	revocations = choices{
		"origin": {"unstored", "leased", "imported", "expired", "foreign"},
		"by":     {"hyphens", "capitals", "plain hex", "certificate", "certificate", "both", "nothing"},
		"key":    {"own", "own", "other"}, "twice": {true},
	}
)
