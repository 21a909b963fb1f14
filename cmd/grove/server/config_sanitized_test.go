package server

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

func TestSanitizedConfigurationHasNoSecret(t *testing.T) {
	dir := cmdtest.WriteFiles(t, map[string]string{"node.hcl": cmdtest.PlainListener + `
cluster_name  = "shown"
max_lease_ttl = "1h"
api_addr      = "https://amy:MARK@grove.example:8200/MARK?MARK"
cluster_key   = "MARK"
join_token    = "MARK"
storage "raft" {
  path = "/data"
  retry_join {
    leader_api_addr   = "https://amy:MARK@peer.example:8200"
    leader_client_key = "MARK"
  }
  retry_join { auto_join = "provider=k8s label_selector=MARK" }
}
seal "transit" {
  address    = "https://127.0.0.1:1"
  token      = "MARK"
  key_name   = "MARK"
  mount_path = "transit"
}
audit "socket" "out" { options { address = "MARK:9" } }
`})
	c, _, err := readConfig([]string{dir}, cmdtest.Env(nil))
	if err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(c.sanitized())
	if err != nil || strings.Contains(string(text), "MARK") {
		t.Errorf("got %s, %v, want no marked value", text, err)
	}
	for _, want := range []string{
		`"cluster_name":"shown"`, `"max_lease_ttl":3600`, `"https://peer.example:8200"`, `"tls_disable":true`,
		`{"disabled":false,"type":"transit"}`, `"type":"socket"`,
	} {
		if !strings.Contains(string(text), want) {
			t.Errorf("got %s, want %s in it", text, want)
		}
	}
}

func TestShownOptionsExist(t *testing.T) {
	l := newListenerBlock("tcp")
	decoders := []*decoder{
		defaultConfig().topLevelDecoder(nil), l.decoder(nil), l.telemetryDecoder(nil), newListenerBlock("ext_authz").decoder(nil),
		new(storageBlock).decoder(nil), new(joinBlock).decoder(nil),
	}
	for _, name := range shownOptions {
		if !slices.ContainsFunc(decoders, func(d *decoder) bool { return d.values[name] != nil }) {
			t.Errorf("got the shown option %s, which no block has", name)
		}
	}
}
