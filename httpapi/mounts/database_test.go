package mounts_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
	servers "github.com/tokengrove/grove/test/testservices"
)

// terraform holds the database settings that Terraform's Vault provider writes and expects to read
// back. Any difference would appear in every plan. The first two writes are from version 1.9.0, the
// others from version 5.
var terraform = []struct{ path, body, read string }{
	{
		"db/config/main",
		`{"allowed_roles":"reader","connection_url":"URL","max_connection_lifetime":"30s","max_idle_connections":2,"max_open_connections":5,"plugin_name":"postgresql-database-plugin",
			"verify_connection":true}`,
		`{"allowed_roles":["reader"],"connection_details":{"connection_url":"SHOWN","max_connection_lifetime":"30s","max_idle_connections":2,"max_open_connections":5},
			"password_policy":"","plugin_name":"postgresql-database-plugin","plugin_version":"","root_credentials_rotate_statements":[],"verify_connection":true}`,
	},
	{
		"db/roles/reader",
		`{"creation_statements":"CREATE ROLE \"{{name}}\"","db_name":"main","default_ttl":3600,"max_ttl":86400}`,
		`{"creation_statements":["CREATE ROLE \"{{name}}\""],"credential_type":"password","db_name":"main","default_ttl":3600,"max_ttl":86400,"renew_statements":[],
			"revocation_statements":[],"rollback_statements":[]}`,
	},
	{
		"db/config/all",
		`{"allowed_roles":"dev,prod","connection_url":"URL","disable_escaping":true,"max_connection_lifetime":"0s","max_idle_connections":0,"max_open_connections":2,
			"password_authentication":"scram-sha-256","password_policy":"short","plugin_name":"postgresql-database-plugin","root_rotation_statements":["SELECT 1"],
			"username":"","username_template":"{{random 20}}","verify_connection":true}`,
		`{"allowed_roles":["dev","prod"],"connection_details":{"connection_url":"SHOWN","disable_escaping":true,"max_connection_lifetime":"0s","max_idle_connections":0,
			"max_open_connections":2,"password_authentication":"scram-sha-256","username_template":"{{random 20}}"},
			"password_policy":"short","plugin_name":"postgresql-database-plugin","plugin_version":"","root_credentials_rotate_statements":["SELECT 1"],"verify_connection":true}`,
	},
	{
		"db/roles/dev",
		`{"creation_statements":["CREATE ROLE \"{{name}}\"","SELECT 1"],"db_name":"all","credential_type":"password","revocation_statements":["DROP ROLE \"{{name}}\""]}`,
		`{"creation_statements":["CREATE ROLE \"{{name}}\"","SELECT 1"],"credential_type":"password","db_name":"all","default_ttl":0,"max_ttl":0,"renew_statements":[],
			"revocation_statements":["DROP ROLE \"{{name}}\""],"rollback_statements":[]}`,
	},
}

func TestTerraformFindsNoDifference(t *testing.T) {
	t.Parallel()
	p := servers.NewPostgreSQL(t)
	urls := strings.NewReplacer("URL", p.URL(p.Username, p.Password), "SHOWN", p.URL(p.Username, "*****"))
	s := apitest.NewServer(t, apitest.AllEngines)
	s.Post(rootID, "sys/mounts/db", `{"type":"database","description":"","config":{"options":null,"default_lease_ttl":"0s","max_lease_ttl":"0s","force_no_cache":false},
		"local":false,"seal_wrap":false,"options":{}}`).Want(204)
	s.Put(rootID, "sys/policies/password/short", obj{"policy": `length = 8 rule "charset" { charset = "ab" }`}).Want(204)
	for range 2 { // the second time nothing may change
		for _, tc := range terraform {
			s.Put(rootID, tc.path, urls.Replace(tc.body)).Want(204)
			s.Get(rootID, tc.path).Want(200).Is("data", json.RawMessage(urls.Replace(tc.read)))
		}
	}
}

// TestForeignFields: a field that only another database has is named in a warning, and not kept.
func TestForeignFields(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.Post(rootID, "sys/mounts/db", obj{"type": "database"}).Want(204)
	s.Put(rootID, "db/config/x", obj{
		"plugin_name": "redis-database-plugin", "host": "db.example", "username": "u", "password": "p", "verify_connection": false, "tls_server_name": "x",
	}).Want(200).Is("warnings", arr{"redis-database-plugin has no tls_server_name: the field is ignored"})
	s.Get(rootID, "db/config/x").Want(200).Is("data.connection_details", obj{"host": "db.example", "username": "u"})
}
