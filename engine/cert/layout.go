package cert

import "github.com/tokengrove/grove/fsm/storage"

var layout = &storage.Layout{Objects: []storage.Object{
	{Prefix: configKey, Class: storage.Credential},
	{
		Prefix: "cert/", Class: storage.Credential, Policies: true, RolePath: "certs/", LowerCase: true,
		Admits: pinsClient, SecretFields: []string{"certificate"}, Accounts: pinnedAccounts,
	},
	{Prefix: crlPrefix, Path: "crls/", Class: storage.Revocation},
	{Prefix: crlPartPrefix, Path: "crls/", Class: storage.Revocation},
	{Prefix: changeMarkKey, Class: storage.Auxiliary},
}, StoredNames: map[string]string{
	"crl": storage.WholeEntry, "lease": "token_ttl", "ocsp_enabled": "enabled", "ocsp_ca_certificates": "signers",
	"ocsp_servers_override": "servers", "ocsp_fail_open": "fail_open", "ocsp_query_all_servers": "all",
	"ocsp_this_update_max_age": "max_age", "ocsp_max_retries": "retries",
}}

// pinsClient reports whether an entry trusts the certificates of clients, and not an authority.
func pinsClient(entry []byte) bool {
	t, err := parseTrusted(storage.Field[string](entry, "certificate"))
	return err == nil && t.pinned
}

// pinnedAccounts returns the aliases of the clients that an entry pins.
func pinnedAccounts(_ string, entry []byte) (accounts []string) {
	t, err := parseTrusted(storage.Field[string](entry, "certificate"))
	if err != nil {
		return nil
	}
	for _, c := range t.certs {
		accounts = append(accounts, aliasOf(c))
	}
	return accounts
}
