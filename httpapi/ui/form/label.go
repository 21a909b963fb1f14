package form

import (
	"slices"
	"strings"
)

// Label turns a name such as token_max_ttl into words.
func Label(name string) string {
	words := strings.Split(name, "_")
	for i, word := range words {
		singular := strings.TrimSuffix(word, "s")
		switch {
		case slices.Contains(acronyms, word):
			words[i] = strings.ToUpper(word)
		case slices.Contains(acronyms, singular):
			words[i] = strings.ToUpper(singular) + "s"
		case abbreviations[word] != "":
			words[i] = abbreviations[word]
		}
	}
	label := strings.Join(words, " ")
	return strings.ToUpper(label[:1]) + label[1:]
}

var (
	acronyms      = strings.Fields("aia ca crl csr dns hmac id ip json jwks jwt ocsp oid oidc pem pss tls uri url")
	abbreviations = map[string]string{
		"cidr": "network", "cidrs": "networks", "cn": "common name", "db": "database", "max": "maximum",
		"min": "minimum", "ou": "organizational unit", "sans": "alternative names", "ttl": "lifetime",
		"algs": "algorithms", "cert": "certificate", "iss": "issuer", "num": "number of", "pubkeys": "public keys",
		"binddn": "bind DN", "bindpass": "bind password", "discoverdn": "discover DN", "starttls": "StartTLS",
		"groupattr": "group attribute", "groupdn": "group DN", "groupfilter": "group filter", "upndomain": "UPN domain",
		"userattr": "user attribute", "userdn": "user DN", "userfilter": "user filter",
	}
)

// fieldTitles has words for the fields whose names do not explain themselves.
var fieldTitles = map[string]string{
	"allow_token_displayname":                  "Allow the token's display name",
	"allow_unverified_cnf":                     "Admit a JWT without proof of its key",
	"allowed_entity_aliases":                   "Allowed owners, by alias",
	"allowed_ip_sans_cidr":                     "Allowed networks of IP addresses",
	"allowed_policies_glob":                    "Allowed policies, by pattern",
	"alt_names":                                "Alternative names",
	"audit_non_hmac_request_keys":              "Request fields audited in clear",
	"audit_non_hmac_response_keys":             "Response fields audited in clear",
	"bind_secret_id":                           "Require a secret ID",
	"binddn":                                   "Search account",
	"bindpass":                                 "Password of the search account",
	"bound_audiences":                          "Required audiences",
	"bound_claims":                             "Required claims",
	"bound_claims_type":                        "Matching of required claims",
	"bound_issuer":                             "Required issuer",
	"bound_service_account_names":              "Allowed service accounts",
	"bound_service_account_namespace_selector": "Allowed namespaces, by label",
	"bound_service_account_namespaces":         "Allowed namespaces",
	"bound_subject":                            "Required subject",
	"cas_required":                             "Require check-and-set",
	"cidr_list":                                "Allowed networks",
	"db_name":                                  "Database connection",
	"default_lease_ttl":                        "Default lifetime",
	"disallowed_policies":                      "Forbidden policies",
	"disallowed_policies_glob":                 "Forbidden policies, by pattern",
	"discoverdn":                               "Look up the user's DN",
	"elide_list_responses":                     "Shorten the responses of lists",
	"exclude_cidr_list":                        "Excluded networks",
	"ext_key_usage":                            "Extended key usage",
	"ext_key_usage_oids":                       "Extended key usage, by OID",
	"groupdn":                                  "Base of groups",
	"hmac_accessor":                            "Hash accessors",
	"insecure_tls":                             "Do not verify the server",
	"issuer_ref":                               "Issuer",
	"key_acts_for_creator":                     "Keys act for their creator",
	"key_disable_leak_reports":                 "Ignore reports of leaks",
	"key_known_customers_only":                 "Only existing customers",
	"key_max_ttl":                              "Longest lifetime of keys",
	"key_plan":                                 "Plan of new customers",
	"key_prefix":                               "Prefix of keys",
	"key_ttl":                                  "Lifetime of keys",
	"listing_visibility":                       "Visibility on the sign-in page",
	"lockout_counter_reset_duration":           "Forget failed logins after",
	"lockout_disable":                          "Never lock out",
	"lockout_threshold":                        "Failed logins before a lockout",
	"log_raw":                                  "Record secrets in clear",
	"max_lease_ttl":                            "Longest lifetime",
	"max_ttl":                                  "Longest lifetime",
	"meta_key":                                 "Key of the metadata",
	"no_store":                                 "Do not store certificates",
	"orphan":                                   "Tokens outlive their creator",
	"path_suffix":                              "Suffix of the source path",
	"qr_size":                                  "Size of the QR code",
	"secret_id_bound_cidrs":                    "Log in only from these networks",
	"secret_id_num_uses":                       "Logins with each secret ID",
	"secret_id_ttl":                            "Lifetime of secret IDs",
	"tls_skip_verify":                          "Do not verify the server",
	"token_bind_certificate":                   "Only with the client certificate",
	"token_bound_cidrs":                        "Only from these networks",
	"token_budget_kept_periods":                "Closed periods to keep",
	"token_budget_refill":                      "Refill of the budget",
	"token_budget_requests":                    "Budget of requests",
	"token_budget_tokens":                      "Budget of living tokens",
	"token_budget_warn_percent":                "Warn at percent of the budget",
	"token_explicit_max_ttl":                   "Hard limit of the lifetime",
	"token_max_ttl":                            "Longest lifetime, with renewals",
	"token_no_default_policy":                  "Leave out the default policy",
	"token_num_uses":                           "Uses of each token",
	"token_period":                             "Renewal period",
	"token_policies":                           "Policies of tokens",
	"token_ttl":                                "Lifetime of tokens",
	"token_type":                               "Type of tokens",
	"track_usage":                              "Record requests by day",
	"userdn":                                   "Base of users",
}
