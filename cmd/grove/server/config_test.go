package server

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/request"
)

// vaultConfig is a file as it is written for Vault's integrated storage.
const vaultConfig = `
ui            = true
disable_mlock = true
cluster_name  = "prod"
api_addr      = "https://a.example:8200"
cluster_addr  = "https://a.example:8201"
log_level     = "warn"
log_format    = "json"
default_lease_ttl = "24h"
max_lease_ttl     = 2592000

listener "tcp" {
  address         = "0.0.0.0:8200"
  cluster_address = "10.0.0.1:8201"
  tls_cert_file   = "/tls/a.pem"
  tls_key_file    = "/tls/a.key"
  tls_min_version = "tls13"
  tls_client_ca_file = "/tls/ca.pem"
  telemetry { unauthenticated_metrics_access = true }
}
listener "tcp" {
  address     = "127.0.0.1:8300"
  tls_disable = 1
}

storage "raft" {
  path    = "/data"
  node_id = "a"
  performance_multiplier = 2
  trailing_logs = "10000"
  snapshot_threshold = 8192
  snapshot_interval = "2m"
  max_clock_skew = "5s"
  state_check_interval = "90s"
  max_entry_size = 1048576
  retry_join {
    leader_api_addr       = "https://b.example:8200"
    leader_tls_servername = "b"
    leader_ca_cert_file   = "/tls/ca.pem"
  }
  retry_join {
    leader_api_addr = "https://c.example:8200"
  }
}

telemetry {
  statsite_address = "127.0.0.1:8125"
}
seal "awskms" {
  region = "eu"
}
`

func TestVaultConfiguration(t *testing.T) {
	t.Parallel()
	dir := cmdtest.WriteFiles(t, map[string]string{"a.hcl": vaultConfig})
	got, warnings, err := loadConfig([]string{dir}, cmdtest.Env(nil))
	if err != nil {
		t.Fatal(err)
	}
	strict := httpapi.Proxies{RejectNotPresent: true, RejectNotAuthorized: true}
	want := &config{
		APIAddr: "https://a.example:8200", ClusterAddr: "https://a.example:8201", ClusterName: "prod", LogLevel: "warn", LogFormat: "json",
		DefaultTTL: 24 * time.Hour, MaxTTL: 720 * time.Hour, Limits: httpapi.Limits{StaleAge: defaultMaxStaleAge}, UI: true, Audit: auditOptions{Directory: defaultAuditDirectory},
		Listeners: []listenerBlock{
			{Address: "0.0.0.0:8200", ClusterAddress: "10.0.0.1:8201", TLS: tlsBlock{CertFile: "/tls/a.pem", KeyFile: "/tls/a.key", MinVersion: "tls13", ClientCAFile: "/tls/ca.pem"}, Proxies: strict, Requests: request.Listener{PublicMetrics: true}},
			{Address: "127.0.0.1:8300", TLS: tlsBlock{Disable: true}, Proxies: strict},
		},
		Storage: &storageBlock{Path: "/data", NodeID: "a", Multiplier: 2, Joins: []joinBlock{
			{APIAddr: "https://b.example:8200", ServerName: "b", CAFile: "/tls/ca.pem"}, {APIAddr: "https://c.example:8200"},
		}, Snapshots: snapshotOptions{Threshold: 8192, Trailing: 10000, Interval: 2 * time.Minute}, ClockSkew: 5 * time.Second, CheckInterval: 90 * time.Second},
	}
	want.Seal.unusable = got.Seal.unusable // the warnings have its text
	file := filepath.Join(dir, "a.hcl")
	want.file, want.Storage.File, want.Storage.Position = file, file, got.Storage.Position
	want.Storage.Type, want.Audit.Further = raftStorage, []string{}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
	wantWarnings := []string{
		file + `:3:1: option "disable_mlock" has no effect in Grove`,
		file + `:35:3: option "max_entry_size" in storage "raft" has no effect in Grove`,
		file + `:46:1: option "telemetry" has no effect in Grove`,
		file + `:49:1: seal "awskms": kms_key_id is required; the block has no effect`,
	}
	if !reflect.DeepEqual(warnings, wantWarnings) {
		t.Errorf("warnings %q\nwant     %q", warnings, wantWarnings)
	}
}

func TestBadConfiguration(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ text, want string }{
		"no storage":          {cmdtest.PlainListener, `a storage "raft" block with a path is needed`},
		"no listener":         {cmdtest.RaftStorage, `a listener "tcp" block is needed`},
		"stale reads are off": {cmdtest.RaftStorage + "\nmax_stale_age = 0\nlistener \"tcp\" {\n  tls_disable = true\n  stale_reads = true\n}", "max_stale_age = 0 turns stale reads off"},
		"no path":             {cmdtest.PlainListener + `storage "raft" {}`, `storage "raft" needs a path`},
		"unknown at the top":  {cmdtest.PlainListener + cmdtest.RaftStorage + "\n  foo = 1", `x.hcl:9:3: unknown option "foo"`},
		"unknown in a block":  {"storage \"raft\" {\n  pth = \"/data\"\n}", `x.hcl:2:3: unknown option "pth" in storage "raft"`},
		"unknown in a join":   {"storage \"raft\" {\n  retry_join {\n    leader = \"x\"\n  }\n}", `x.hcl:3:5: unknown option "leader" in retry_join`},
		"negative threshold":  {cmdtest.PlainListener + "storage \"raft\" {\n  path = \"/d\"\n  snapshot_threshold = -1\n}", "cannot be negative"},
		"list for text":       {`api_addr = ["x"]`, `x.hcl:1:1: option "api_addr": want a string, got a list`},
		"flag for text":       {`cluster_name = true`, `x.hcl:1:1: option "cluster_name": want a string, got true`},
		"text for flag":       {"listener \"tcp\" {\n  tls_disable = \"maybe\"\n}", `x.hcl:2:3: option "tls_disable": want true or false, got "maybe"`},
		"text for number":     {"storage \"raft\" {\n  performance_multiplier = \"fast\"\n}", `x.hcl:2:3: option "performance_multiplier": want a number, got "fast"`},
		"text for duration":   {`max_lease_ttl = "long"`, `x.hcl:1:1: option "max_lease_ttl": want a number of seconds or a duration such as "768h", got "long"`},
		"block for value":     {`log_level "x" { }`, `x.hcl:1:1: option "log_level" is written as a block`},
		"value for block":     {`listener = 3`, `x.hcl:1:1: listener "": only listener "tcp" is supported`},
		"other storage":       {`storage "s3" { bucket = "x" }`, `x.hcl:1:1: storage "s3": Grove keeps its data on its own nodes`},
		"two storages":        {cmdtest.RaftStorage + cmdtest.RaftStorage, `x.hcl:4:1: only one storage block is allowed`},
		"ext_authz gateway":   {`listener "ext_authz" { gateway = "a/b" }`, `gateway "a/b": a name has`},
		"ext_authz proxy":     {`listener "ext_authz" { x_forwarded_for_hop_skips = 1 }`, `x_forwarded_for_hop_skips`},
		"other listener":      {`listener "unix" { address = "/x" }`, `x.hcl:1:1: listener "unix": only listener "tcp" is supported`},
		"no certificate":      {`listener "tcp" {}`, `tls_cert_file and tls_key_file are needed, or tls_disable = true`},
		"old TLS":             {`listener "tcp" { tls_cert_file = "a", tls_key_file = "b", tls_min_version = "tls10" }`, `tls_min_version "tls10": tls12 and tls13 are allowed`},
		"insecure cipher":     {`listener "tcp" { tls_cert_file = "a", tls_key_file = "b", tls_cipher_suites = "TLS_RSA_WITH_RC4_128_SHA" }`, `"TLS_RSA_WITH_RC4_128_SHA" is unknown or insecure`},
		"address":             {`listener "tcp" { address = "localhost", tls_disable = true }`, `address "localhost": want host:port`},
		"PROXY protocol":      {`listener "tcp" { proxy_protocol_behavior = "always" }`, `proxy_protocol_behavior = "always": want use_always, allow_authorized or deny_unauthorized`},
		"no proxy":            {`listener "tcp" { x_forwarded_for_authorized_addrs = "10.0.0.0/8, lb" }`, `x_forwarded_for_authorized_addrs: error parsing address "lb"`},
		"hops":                {`listener "tcp" { x_forwarded_for_hop_skips = -1 }`, `x_forwarded_for_hop_skips cannot be negative but set to -1`},
		"two addresses":       {`listener "tcp" { address = "{{ print \"10.0.0.1 10.0.0.2\" }}:8200" }`, `want one address`},
		"none for a listener": {`listener "tcp" { address = "{{ GetInterfaceIP \"none\" }}:8200" }`, `want one address`},
		"no template":         {cmdtest.PlainListener + cmdtest.RaftStorage + `api_addr = "http://{{ GetLost }}:8200"`, `address "http://{{ GetLost }}:8200": `},
		"same address":        {cmdtest.RaftStorage + cmdtest.PlainListener + cmdtest.PlainListener, `two listeners have the address 127.0.0.1:8200`},
		"join without":        {"storage \"raft\" {\n  retry_join { }\n}", `x.hcl:2:3: retry_join needs leader_api_addr`},
		"join by cloud":       {"storage \"raft\" {\n  retry_join { auto_join = \"provider=aws\" }\n}", `provider aws needs the argument tag_key`},
		"join no URL":         {"storage \"raft\" {\n  retry_join { leader_api_addr = \"b:8200\" }\n}", `leader_api_addr = "b:8200": want http`},
		"api_addr no URL":     {cmdtest.PlainListener + cmdtest.RaftStorage + `api_addr = "nope"`, `api_addr = "nope": want http://host:port`},
		"default above max":   {cmdtest.PlainListener + cmdtest.RaftStorage + "default_lease_ttl = \"2h\"\nmax_lease_ttl = \"1h\"", `default_lease_ttl = 2h0m0s is above max_lease_ttl = 1h0m0s`},
		"clock skew":          {cmdtest.PlainListener + "storage \"raft\" {\n path = \"/d\"\n max_clock_skew = \"1ms\"\n}", `max_clock_skew = 1ms: want 1s or more`},
		"state check":         {cmdtest.PlainListener + "storage \"raft\" {\n path = \"/d\"\n state_check_interval = \"1ms\"\n}", `state_check_interval = 1ms: want 1s or more`},
		"multiplier":          {cmdtest.PlainListener + "storage \"raft\" {\n path = \"/d\"\n performance_multiplier = 200\n}", `performance_multiplier = 200: want 0 to 100`},
		"open brace":          {"storage \"raft\" {\n  path = \"/d\"\n", `x.hcl:3:2: object expected closing RBRACE got: EOF`},
		"JSON syntax":         {"{\"log_level\":\n  ,}", `x.hcl:2:3: `},
		"JSON cut":            {`{"log_level": "a"`, `x.hcl:1:18: `},
		"JSON unknown option": {"{\"storage\": {\"raft\": {\"path\": \"/d\",\n  \"foo\": 1}}}", `x.hcl:2:3: unknown option "foo" in storage "raft"`},
		"JSON after the end":  {"{} {}", `text after the closing brace`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := cmdtest.WriteFiles(t, map[string]string{"x.hcl": c.text})
			_, _, err := loadConfig([]string{filepath.Join(dir, "x.hcl")}, cmdtest.Env(nil))
			if err == nil {
				t.Fatalf("accepted, want an error with %q", c.want)
			}
			if !strings.Contains(err.Error(), c.want) {
				t.Errorf("error %q, want it to have %q", err, c.want)
			}
			if strings.Contains(err.Error(), "\n") {
				t.Errorf("error of several lines: %q", err)
			}
		})
	}
}

// TestAddressTemplates checks go-sockaddr templates in all address options.
func TestAddressTemplates(t *testing.T) {
	t.Parallel()
	const here = `{{ GetAllInterfaces | include \"address\" \"127.0.0.1\" | attr \"address\" }}`
	dir := cmdtest.WriteFiles(t, map[string]string{"a.hcl": cmdtest.RaftStorage + `
		api_addr     = "http://` + here + `:8200"
		cluster_addr = "https://` + here + `:8201"
		listener "tcp" {
			address         = "` + here + `:8200"
			cluster_address = "` + here + `:8201"
			tls_disable     = true
		}`})
	c, _, err := loadConfig([]string{dir}, cmdtest.Env(nil))
	if err != nil {
		t.Fatal(err)
	}
	got := []string{c.APIAddr, c.ClusterAddr, c.Listeners[0].Address, c.Listeners[0].ClusterAddress}
	if want := []string{"http://127.0.0.1:8200", "https://127.0.0.1:8201", "127.0.0.1:8200", "127.0.0.1:8201"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestIgnoredOptions checks that ignored options of Vault and OpenBao only cause warnings.
func TestIgnoredOptions(t *testing.T) {
	t.Parallel()
	dir := cmdtest.WriteFiles(t, map[string]string{"a.hcl": cmdtest.RaftStorage + `
		unsafe_allow_api_audit_creation = true
		disable_standby_reads = true
		plugins "x" { url = "y" }
		plugin_tmpdir = "/tmp"
		plugin_oci_auth "x" { token = "y" }
		ha_backend "consul" { path = "x" }
		listener "tcp" {
			tls_disable = true
			tls_acme_domains = ["a.example"]
			tls_acme_disable_http_challenge = true
			cors_enabled = true
			cors_allowed_origins = ["*"]
			cors_allowed_headers = ["X-Custom"]
			max_request_json_complexity = 1000
			proxy_protocol_behavior = ""
		}`})
	_, warnings, err := loadConfig([]string{dir}, cmdtest.Env(nil))
	if err != nil || len(warnings) != 12 {
		t.Errorf("%v, %d warnings, want 12: %q", err, len(warnings), warnings)
	}
}

func TestConfigFolder(t *testing.T) {
	t.Parallel()
	dir := cmdtest.WriteFiles(t, map[string]string{
		"b.json": `{"log_level": "debug", "storage": {"raft": {"path": "/data"}}}`,
		"a.hcl":  cmdtest.PlainListener + `log_level = "info"`,
		"c.txt":  "not read",
	})
	c, _, err := loadConfig([]string{dir}, cmdtest.Env(nil))
	if err != nil {
		t.Fatal(err)
	}
	if c.LogLevel != "debug" || c.Storage.Path != "/data" || len(c.Listeners) != 1 {
		t.Errorf("got %+v, want the later file's log level and both blocks", c)
	}
	if _, _, err := loadConfig([]string{t.TempDir()}, cmdtest.Env(nil)); err == nil || !strings.Contains(err.Error(), "no .hcl or .json file") {
		t.Errorf("empty folder: %v", err)
	}
	if _, _, err := loadConfig([]string{filepath.Join(dir, "none")}, cmdtest.Env(nil)); err == nil {
		t.Error("a missing file was accepted")
	}
}

func TestConfigEnvironment(t *testing.T) {
	t.Parallel()
	dir := cmdtest.WriteFiles(t, map[string]string{"a.hcl": cmdtest.PlainListener + cmdtest.RaftStorage + `api_addr = "http://a:1"`})
	c, _, err := loadConfig([]string{dir}, cmdtest.Env(map[string]string{
		"VAULT_API_ADDR": "http://b:2", "GROVE_RAFT_NODE_ID": "n", "VAULT_RAFT_NODE_ID": "lost", "VAULT_RAFT_PATH": "/p",
	}))
	if err != nil {
		t.Fatal(err)
	}
	if c.APIAddr != "http://b:2" || c.Storage.NodeID != "n" || c.Storage.Path != "/p" {
		t.Errorf("got api_addr %q, node_id %q, path %q", c.APIAddr, c.Storage.NodeID, c.Storage.Path)
	}
}

func TestParseDuration(t *testing.T) {
	t.Parallel()
	for in, want := range map[string]time.Duration{"0": 0, "90": 90 * time.Second, "1h30m": 90 * time.Minute, "30d": 720 * time.Hour} {
		if got, err := process.ParseDuration(in); err != nil || got != want {
			t.Errorf("parseDuration(%q) = %v, %v, want %v", in, got, err, want)
		}
	}
	for _, in := range []string{"", "d", "1x", "99999999999999", "9999999999d"} {
		if got, err := process.ParseDuration(in); err == nil {
			t.Errorf("parseDuration(%q) = %v, want an error", in, got)
		}
	}
}

// TestLenientConfigSyntax covers empty values, duplicate keys, trailing commas and hidden
// files.
func TestLenientConfigSyntax(t *testing.T) {
	t.Parallel()
	dir := cmdtest.WriteFiles(t, map[string]string{
		"a.hcl":   cmdtest.PlainListener + `max_lease_ttl = "" leave_on_terminate = ""`,
		"b.json":  `{"storage": {"raft": {"path": "/data"}}, "api_addr": "http://a:1", "api_addr": "http://b:1", }`,
		"._a.hcl": "\x00\x05\x16\x07",
	})
	if err := os.Symlink("amy@host.1234:1", filepath.Join(dir, ".#a.hcl")); err != nil {
		t.Fatal(err)
	}
	c, warnings, err := loadConfig([]string{dir}, cmdtest.Env(nil))
	if err != nil || c.APIAddr != "http://b:1" {
		t.Fatalf("%v, %+v", err, c)
	}
	if len(warnings) != 1 || !strings.Contains(warnings[0], `b.json:1:68: option "api_addr" is set twice`) {
		t.Errorf("warnings %q, want one of api_addr", warnings)
	}
}

func TestConfigEncodings(t *testing.T) {
	t.Parallel()
	for name, text := range cmdtest.Encodings(t, cmdtest.PlainListener+cmdtest.RaftStorage+"log_level = \"debug\"\n") {
		dir := cmdtest.WriteFiles(t, map[string]string{"a.hcl": text})
		if c, _, err := loadConfig([]string{dir}, cmdtest.Env(nil)); err != nil || c.LogLevel != "debug" {
			t.Errorf("configuration, %s: %v", name, err)
		}
	}
}
