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

// published has a version of each plugin of which OpenBao publishes images, by the name of its releases.
var published = map[string]string{
	"auth-aws": "v0.1.2", "auth-azure": "v0.23.1", "auth-gcp": "v0.22.1", "auth-kerberos": "v0.1.0", "auth-radius": "v0.2.0",
	"secrets-aws": "v0.3.3", "secrets-azure": "v0.23.1", "secrets-consul": "v0.1.2", "secrets-gcp": "v0.23.2",
	"secrets-gcpkms": "v0.21.1", "secrets-ldap": "v0.1.1", "secrets-nomad": "v0.1.7",
	"database-mongodb": "v0.0.2",
}

// shortName removes the affixes of a database plugin's name.
func shortName(typ catalog.Type, name string) string {
	if typ != catalog.Database {
		return name
	}
	return strings.TrimPrefix(strings.TrimSuffix(name, "-database-plugin"), "vault-plugin-database-")
}

// releaseName returns the name that OpenBao would give to the releases of a plugin.
func releaseName(typ catalog.Type, name string) string {
	switch {
	case typ == catalog.Secret && name == "openldap":
		return "secrets-ldap"
	case typ == catalog.Secret:
		return "secrets-" + name
	}
	return string(typ) + "-" + shortName(typ, name)
}

// blockAdvice shows the configuration that installs a published plugin.
const blockAdvice = `Add this to the configuration of each node, and restart them:

plugin_directory     = "/var/lib/grove/plugins"
plugin_auto_download = true
plugin_auto_register = true

plugin %[1]q %[2]q {
  image       = "ghcr.io/openbao/openbao-plugin-%[3]s"
  version     = %[4]q
  binary_name = "openbao-plugin-%[3]s"
  sha256sum   = "SUM"
}

SUM is the SHA-256 of the binary for the nodes' platform, from ` +
	`https://github.com/openbao/openbao-plugins/releases/tag/%[3]s-%[4]s
`

// Source returns where the code of a well-known plugin is, or "".
func Source(typ catalog.Type, name string) string {
	name = shortName(typ, name)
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
	if release := releaseName(typ, name); published[release] != "" {
		block := fmt.Sprintf(blockAdvice, typ, name, release, published[release])
		return fmt.Sprintf("Grove runs %s as an external plugin. %sOr get it from %s, copy %s", name, block, Source(typ, name), steps)
	}
	if from := Source(typ, name); from != "" {
		return fmt.Sprintf("Grove runs %s as an external plugin. Get it from %s, copy %s", name, from, steps)
	}
	return "If it is a plugin, copy " + steps
}
