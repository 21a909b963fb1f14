package plugin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/catalog"
)

// source is a repository with the code of plugins. "%s" in its address stands for the name of a plugin.
type source struct {
	typ     catalog.Type
	address string
	names   []string
}

// sources lists the types that Vault or OpenBao have built in, and that exist as open plugins.
var sources = []source{
	{catalog.Auth, "github.com/openbao/openbao (builtin/credential/%[1]s/cmd/%[1]s)", []string{"kerberos", "radius"}},
	{catalog.Auth, "github.com/openbao/openbao-plugins (auth/%s)", []string{"aws"}},
	{catalog.Auth, "github.com/hashicorp/vault-plugin-auth-%s", []string{"alicloud", "azure", "cf", "gcp", "oci"}},
	{catalog.Secret, "github.com/openbao/openbao (builtin/logical/%[1]s/cmd/%[1]s)", []string{"kubernetes", "openldap", "rabbitmq", "totp"}},
	{catalog.Secret, "github.com/openbao/openbao (builtin/logical/open%[1]s/cmd/open%[1]s)", []string{"ldap"}},
	{catalog.Secret, "github.com/openbao/openbao-plugins (secrets/%s)", []string{"aws", "consul", "nomad"}},
	{catalog.Secret, "github.com/hashicorp/vault-plugin-secrets-%s", []string{
		"ad", "alicloud", "azure", "gcp", "gcpkms", "mongodbatlas", "terraform",
	}},
	{catalog.Database, "github.com/openbao/openbao (plugins/database/%s)", []string{"cassandra", "influxdb", "valkey"}},
	{catalog.Database, "github.com/hashicorp/vault (plugins/database/%s)", []string{"hana", "mongodb", "mssql", "redshift"}},
	{catalog.Database, "github.com/hashicorp/vault-plugin-database-%s", []string{
		"couchbase", "elasticsearch", "mongodbatlas", "oracle", "redis-elasticache", "snowflake",
	}},
}

// Source returns where the code of a well-known plugin is, or "".
func Source(typ catalog.Type, name string) string {
	if typ == catalog.Database {
		name = strings.TrimPrefix(strings.TrimSuffix(name, "-database-plugin"), "vault-plugin-database-")
	}
	for _, s := range sources {
		if s.typ == typ && slices.Contains(s.names, name) {
			return fmt.Sprintf(s.address, name)
		}
	}
	return ""
}

// RegistrationAdvice tells an operator how to obtain and register a plugin.
func RegistrationAdvice(typ catalog.Type, name string) string {
	steps := fmt.Sprintf("its binary into the plugin_directory of each node, and run "+
		"`grove plugin register -sha256=SUM -command=FILE %s %s`", typ, name)
	if from := Source(typ, name); from != "" {
		return fmt.Sprintf("Grove runs %s as an external plugin. Get it from %s, copy %s", name, from, steps)
	}
	return "If it is a plugin, copy " + steps
}
