package cli

import (
	"net/http"
	"strings"
	"testing"
)

const createWarning = "WARNING! The following warnings were returned from the server:\n\n  * too long\n\n"

const createResponse = `{"request_id":"r","lease_id":"","renewable":false,"lease_duration":0,"data":null,"warnings":["too long"],"auth":{"client_token":"hvs.x","accessor":"a","policies":["default","p"],"token_policies":["default","p"],"metadata":{"k":"v"},"lease_duration":5400,"renewable":true}}`

const lookupResponse = `{"request_id":"r","lease_id":"","lease_duration":0,"data":{"accessor":"a","display_name":"","expire_time":null,"meta":null,"num_uses":0,"policies":["root"],"ttl":3661,"explicit_max_ttl":0,"creation_time":1700000000}}`

// TestOutput compares the output with that of Vault's CLI for the same responses.
func TestOutput(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		args, body       string
		out, errOut      string
		status, wantCode int
	}{
		"token created": {args: "token create", body: createResponse, out: `Key                  Value
---                  -----
token                hvs.x
token_accessor       a
token_duration       1h30m
token_renewable      true
token_policies       ["default" "p"]
identity_policies    []
policies             ["default" "p"]
token_meta_k         v
`, errOut: createWarning},
		"root token created": {args: "token create", body: `{"auth":{"client_token":"t","lease_duration":0,"policies":["root"]}}`, out: `Key                  Value
---                  -----
token                t
token_accessor       <nil>
token_duration       ∞
token_renewable      <nil>
token_policies       []
identity_policies    []
policies             ["root"]
`},
		"field":           {args: "token create -field=token", body: createResponse, out: "hvs.x", errOut: createWarning},
		"names of others": {args: "policy list", body: `{"data":{"keys":["a\u001b[2K\u202eb", "caf\u00e9"]}}`, out: "a\\x1b[2K\\u202eb\ncafé\n"},
		"field duration":  {args: "token create -field=token_duration", body: createResponse, out: "5400", errOut: createWarning},
		"field of data":   {args: "token lookup -field=ttl", body: lookupResponse, out: "3661"},
		"field list":      {args: "token lookup -field=policies", body: lookupResponse, out: "[root]"},
		"field as JSON":   {args: "token lookup -field=policies -format=json", body: lookupResponse, out: "[\n  \"root\"\n]\n"},
		"field missing":   {args: "token lookup -field=none", body: lookupResponse, errOut: "Field \"none\" is not in the response\n", wantCode: 1},
		"lookup": {args: "token lookup", body: lookupResponse, out: `Key                 Value
---                 -----
accessor            a
creation_time       1700000000
display_name        n/a
expire_time         <nil>
explicit_max_ttl    0s
meta                <nil>
num_uses            0
policies            [root]
ttl                 1h1m1s
`},
		"JSON in the server's order": {args: "token lookup -format=json", body: `{"b":1,"a":{"c":[]}}`, out: "{\n  \"b\": 1,\n  \"a\": {\n    \"c\": []\n  }\n}\n"},
		"YAML":                       {args: "token lookup -format=yaml", body: `{"data":{"n":3,"f":1.5,"l":["x"],"z":null}}`, out: "data:\n  f: 1.5\n  l:\n    - x\n  \"n\": 3\n  z: null\n"},
		"lease":                      {args: "lease lookup l", body: `{"lease_id":"l","lease_duration":3600,"renewable":true,"data":null}`, out: "Key                Value\n---                -----\nlease_id           l\nlease_duration     1h\nlease_renewable    true\n"},
		"secret with a refresh":      {args: "read a", body: `{"lease_id":"","lease_duration":60,"data":{"k":"v"}}`, out: "Key                 Value\n---                 -----\nrefresh_interval    1m\nk                   v\n"},
		"durations": {args: "read x", body: `{"data":{"a_ttl":0,"b_ttl":45,"c_ttl":3600,"d_ttl":3601,"e_ttl":90,"f_ttl":36060,"ttl_x":60,"g_ttl":"60"}}`,
			out: "Key      Value\n---      -----\na_ttl    0s\nb_ttl    45s\nc_ttl    1h\nd_ttl    1h1s\ne_ttl    1m30s\nf_ttl    10h1m\ng_ttl    60\nttl_x    60\n"},
		"bare answer":             {args: "read sys/health", body: `{"sealed":false,"version":"1"}`, out: "Key        Value\n---        -----\nsealed     false\nversion    1\n"},
		"list":                    {args: "list a", body: `{"data":{"keys":["b","a/"]}}`, out: "Keys\n----\na/\nb\n"},
		"field request_id":        {args: "read a -field=request_id", body: `{"request_id":"r","data":{"k":"v"}}`, out: "r"},
		"field renewable":         {args: "read a -field=renewable", body: `{"renewable":true,"data":{"k":"v"}}`, out: "true"},
		"field data":              {args: "read a -field=data -format=json", body: `{"data":{"k":"v"}}`, out: "{\n  \"k\": \"v\"\n}\n"},
		"field data of data":      {args: "read a -field=data", body: `{"data":{"data":"v"}}`, out: "v"},
		"field data of a token":   {args: "token create -field=data", body: `{"data":null,"auth":{"client_token":"x"}}`, errOut: "Field \"data\" is not in the response\n", wantCode: 1},
		"list -detailed":          {args: "list -detailed a", body: `{"data":{"keys":["b","a/"],"key_info":{"b":{"n":1,"of":"x"}}}}`, out: "Keys    n      of\n----    -      --\na/      n/a    n/a\nb       1      x\n"},
		"revocations":             {args: "read sys/grove/revocations", body: `{"data":{"revocations":[{"a":1,"b":"x y","c":null}]}}`, out: "Key           Value\n---           -----\nrevocation    a=1 b=\"x y\"\n"},
		"audit options":           {args: "audit list -detailed", body: `{"data":{"a/":{"path":"a/","type":"file","description":"","local":false,"options":{"k":"v"}}}}`, out: "Path    Type    Description    Local    Options\n----    ----    -----------    -----    -------\na/      file    n/a            false    k=v\n"},
		"list -detailed of names": {args: "list -detailed a", body: `{"data":{"keys":["b"]}}`, out: "Keys\n----\nb\n"},
		"nothing as JSON":         {args: "list a -format=json", status: 404, body: `{"errors":[]}`, out: "{}\n", wantCode: 2},
		"no keys as JSON":         {args: "list a -format=json", body: `{"data":{"k":"v"}}`, out: "{}\n", wantCode: 2},
		"nothing":                 {args: "list a", status: 404, body: `{"errors":[]}`, errOut: "No value found at a\n", wantCode: 2},
		"refused list as JSON":    {args: "list a -format=json", status: 403, body: `{"errors":["x"]}`, wantCode: 2, errOut: "Error listing a: Error making API request.\n\nURL: GET ADDR/v1/a?list=true\nCode: 403. Errors:\n\n* x\n"},
		"list as JSON":            {args: "list a -format=json", body: `{"data":{"keys":["b","a<"]}}`, out: "[\n  \"b\",\n  \"a<\"\n]\n"},
		"policies":                {args: "policy list", body: `{"data":{"keys":["default","root"]}}`, out: "default\nroot\n"},
		"policy":                  {args: "policy read p", body: `{"data":{"name":"p","policy":"\npath \"a\" {}\n"}}`, out: "path \"a\" {}\n"},
		"policy as JSON":          {args: "policy read p -format=json", body: `{"data":{"policy":"x"}}`, out: "{\n  \"policy\": \"x\"\n}\n"},
		"capabilities":            {args: "token capabilities p", body: `{"data":{"capabilities":["update","read"]}}`, out: "read, update\n"},
		"peers, maybe old":        {args: "operator raft list-peers", body: `{"data":{"config":{"servers":[]}},"warnings":["x"]}`, out: "Node    Address    State    Voter\n----    -------    -----    -----\n", errOut: "WARNING! The following warnings were returned from the server:\n\n  * x\n\n"},
		"slow requests": {args: "operator slow-requests", body: `{"data":{"total":2,"requests":[{"request_id":"r","time":"2026-01-02T03:04:05Z","node_id":"n1","method":"GET","route":"db/creds/{name}","status":200,"duration_ms":4812,` +
			`"phases":[{"phase":"outside","duration_ms":4800,"subject":"db/"},{"phase":"commit","duration_ms":12}]}],"nodes":[{"node_id":"n1","disk_ms":1.25},{"node_id":"n2","disk_ms":2,"round_trip_ms":70},{"node_id":"n3","error":"no answer"}]}}`,
			out: "Time                  Node  ID  Request              Status  Took    Phases\n" +
				"2026-01-02T03:04:05Z  n1    r   GET db/creds/{name}  200     4.812s  outside 4.8s (db/), commit 12ms\n" +
				"These are 1 of 2; -since, -until and -limit show others.\n\n" +
				"The first request spent most of its time waiting for the database, directory or other system of a mount.\n\n" +
				"Node  Disk Write  Round Trip\nn1    1.2ms       (this node)\nn2    2.0ms       70.0ms\nn3    unknown     unknown\n" +
				"The requests of n3 are missing: no answer.\n"},
		"slow requests of two causes": {args: "operator slow-requests", body: `{"data":{"total":3,"requests":[` +
			`{"phases":[{"phase":"forward"}]},{"phases":[{"phase":"disk"}]},{"phases":[{"phase":"disk"}]}]}}`,
			out: "Time                  Node  ID  Request  Status   Took  Phases\n" +
				"0001-01-01T00:00:00Z                     running  0s    forward 0s\n" +
				strings.Repeat("0001-01-01T00:00:00Z                     running  0s    disk 0s\n", 2) +
				"\n2 of these requests spent most of their time waiting for the leader's disk.\n"},
		"no slow requests": {args: "operator slow-requests", body: `{"data":{"total":0,"threshold_ms":250}}`, out: "No request has taken 250ms or more in this time.\n"},
		"written":          {args: "write a k=v", status: 204, out: "Success! Data written to: a\n"},
		"deleted":          {args: "delete a", status: 204, out: "Success! Data deleted (if it existed) at: a\n"},
		"revoked":          {args: "token revoke x", status: 204, out: "Success! Revoked token (if it existed)\n"},
		"joined":           {args: "operator raft join http://x", body: `{"joined":true}`, out: "Key       Value\n---       -----\nJoined    true\n"},
		"initialized": {args: "operator init", body: `{"keys":[],"keys_base64":[],"root_token":"hvs.r"}`, out: "Initial Root Token: hvs.r\n\n" +
			"The cluster is initialized. Keep the root token in a safe place: it is shown only this once.\n"},
		"initialized, field": {args: "operator init -field=root_token", body: `{"root_token":"hvs.r"}`, out: "hvs.r"},
		"initialized, as JSON": {args: "operator init -format=json -recovery-shares=1 -recovery-threshold=1 -stored-shares=1", body: `{"keys":[],"keys_base64":[],"root_token":"hvs.r"}`, out: `{
  "recovery_keys_b64": [],
  "recovery_keys_hex": [],
  "recovery_keys_shares": 0,
  "recovery_keys_threshold": 0,
  "root_token": "hvs.r",
  "unseal_keys_b64": [],
  "unseal_keys_hex": [],
  "unseal_shares": 1,
  "unseal_threshold": 1
}
`},
		"status of init, as JSON":  {args: "operator init -status -format=json", body: `{"initialized":true}`, out: "{\n  \"Initialized\": true\n}\n"},
		"not initialized, as JSON": {args: "operator init -status -format=json", body: `{"initialized":false}`, out: "{\n  \"Initialized\": false\n}\n", wantCode: 2},
		"status of init, refused":  {args: "operator init -status", status: 500, body: `{"errors":["x"]}`, wantCode: 1, errOut: "Error checking init status: Error making API request.\n\nURL: GET ADDR/v1/sys/init\nCode: 500. Errors:\n\n* x\n"},
		"not initialized":          {args: "operator init -status", body: `{"initialized":false}`, out: "Vault is not initialized\n", wantCode: 2},
		"peers":                    {args: "operator raft list-peers", body: `{"data":{"config":{"servers":[{"node_id":"n1","address":"a:1","leader":true,"voter":true},{"node_id":"n2","address":"b:1","leader":false,"voter":false}]}}}`, out: "Node    Address    State       Voter\n----    -------    -----       -----\nn1      a:1        leader      true\nn2      b:1        follower    false\n"},
		"uninitialized status":     {args: "status", body: `{"type":"shamir","initialized":false,"sealed":true,"t":0,"n":0,"version":"1","storage_type":"raft"}`, out: "Key             Value\n---             -----\nSeal Type       shamir\nInitialized     false\nSealed          true\nTotal Shares    0\nThreshold       0\nVersion         1\nStorage Type    raft\nHA Enabled      true\n", wantCode: 2},
		"refused": {args: "token lookup x", status: 403, body: `{"errors":["permission denied","really"]}`, wantCode: 2,
			errOut: "Error looking up token: Error making API request.\n\nURL: POST ADDR/v1/auth/token/lookup\nCode: 403. Errors:\n\n* permission denied\n* really\n"},
		"refused with a warning": {args: "write a k=v", status: 404, body: `{"data":null,"warnings":["x"]}`, wantCode: 2,
			errOut: "Error writing data to a: Error making API request.\n\nURL: PUT ADDR/v1/a\n" +
				"Code: 404. Errors:\n\n* x\n"},
		"mounted without a cache": {args: "secrets enable -force-no-cache kv", status: 204,
			out: "Success! Enabled kv secrets engine at: kv/\n"},
		"data key added": {args: "operator rotate", body: `{"data":{"term":2,"install_time":"now"}}`,
			out: "Success! Rotated key\n\nKey             Value\n---             -----\n" +
				"Key Term        2\nInstall Time    now\n"},
		"data key as JSON": {args: "operator key-status -format=json", body: `{"data":{"term":2}}`,
			out: "{\n  \"term\": 2\n}\n"},
		"not JSON":       {args: "token lookup", body: "<html>", wantCode: 2, errOut: "Error looking up token: GET ADDR/v1/auth/token/lookup-self: the response is not a JSON object: is this a Grove server?\n"},
		"error no JSON":  {args: "token lookup", status: 502, body: "bad gateway", wantCode: 2, errOut: "Error looking up token: Error making API request.\n\nURL: GET ADDR/v1/auth/token/lookup-self\nCode: 502. Errors:\n\n* bad gateway\n"},
		"nothing there":  {args: "read a", status: 404, body: `{"errors":[]}`, wantCode: 2, errOut: "No value found at a\n"},
		"no such policy": {args: "policy read a", status: 404, body: `{"errors":[]}`, wantCode: 2, errOut: "No policy named: a\n"},
		"status refused": {args: "status", status: 500, body: `{"errors":["x"]}`, wantCode: 1, errOut: "Error checking seal status: Error making API request.\n\nURL: GET ADDR/v1/sys/seal-status\nCode: 500. Errors:\n\n* x\n"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if c.status == 0 {
				c.status = 200
			}
			f := newFakeServer(t, respondWith(c.status, c.body))
			got := runAt(t, f.URL, strings.Fields(c.args)...)
			want := result{c.wantCode, c.out, strings.ReplaceAll(c.errOut, "ADDR", f.URL)}
			if got != want {
				t.Errorf("code %d, output\n%s\nerror\n%s\nwant code %d, output\n%s\nerror\n%s", got.code, got.out, got.errOut, want.code, want.out, want.errOut)
			}
		})
	}
}

func TestFormatVariable(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, respondWith(200, `{"data":{"keys":["a"]}}`))
	vars := map[string]string{"GROVE_ADDR": f.URL, "VAULT_ADDR": "http://127.0.0.1:1", "VAULT_FORMAT": "json"}
	if r := runCLI(t.Context(), vars, "", "list", "x"); r.out != "[\n  \"a\"\n]\n" {
		t.Errorf("got %+v, want JSON from GROVE_ADDR", r)
	}
	if r := runCLI(t.Context(), vars, "", "list", "-format=table", "x"); r.out != "Keys\n----\na\n" {
		t.Errorf("got %+v, want the flag to win", r)
	}
}

// TestRevokedCount checks that the number of revoked tokens is printed.
func TestRevokedCount(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, func(_ int, w http.ResponseWriter) {
		w.Header().Set("X-Grove-Revoked", "12")
		w.WriteHeader(http.StatusNoContent)
	})
	for args, want := range map[string]string{
		"token revoke x":               "Success! Revoked token (if it existed)\n",
		"lease revoke -prefix auth/ci": "Success! Revoked any leases with prefix: auth/ci\n",
	} {
		got := runAt(t, f.URL, strings.Fields(args)...)
		if want += "Tokens revoked: 12, and all below them\n"; got.out != want {
			t.Errorf("%s: got %+v, want %q", args, got, want)
		}
	}
}
