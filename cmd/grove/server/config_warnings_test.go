package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

func TestConfigWarnings(t *testing.T) {
	t.Parallel()
	cert, key := cmdtest.WriteCert(t, t.TempDir(), 1) // for 127.0.0.1, from an hour ago for two hours
	tls := fmt.Sprintf("listener \"tcp\" {\n tls_cert_file = %q\n tls_key_file = %q\n}\n", cert, key) + cmdtest.RaftStorage
	storage := func(options string) string { return cmdtest.PlainListener + "storage \"raft\" {\n" + options + "\n}\n" }
	const join = "path = \"/data\"\n retry_join { leader_api_addr = \"http://a:8200\" }"
	for name, c := range map[string]struct {
		text  string
		later time.Duration
		want  string // "": no warning
	}{
		"good certificate":  {tls, 0, ""},
		"expired":           {tls, 2 * time.Hour, "expired at"},
		"ends soon":         {tls, 50 * time.Minute, "expires at"},
		"not yet valid":     {tls, -2 * time.Hour, "is not valid before"},
		"other name":        {tls + `api_addr = "https://10.0.0.1:8200"`, 0, "valid for 127.0.0.1, not 10.0.0.1"},
		"expired authority": {storage(strings.Replace(join, "}", fmt.Sprintf("leader_ca_cert_file = %q }", cert), 1)) + `join_token = "x"`, 2 * time.Hour, "leader_ca_cert"},
		"join without key":  {storage(join), 0, ""},
		"autopilot":         {storage("path = \"/data\"\n autopilot { min_quorum = 3 }"), 0, "autopilot set-config"},
		"replication":       {storage(`path = "/data"`) + "replication { resolver_discover_servers = false }", 0, "has no effect"},
		"storage addresses": {storage("path = \"/data\"\n redirect_addr = \"http://a:8200\"\n trailing_logs = 1e3"), 0, ""},
		"tilde":             {storage(`path = "~/data"`), 0, `path = "~/data": Grove expands neither`},
		"no log folder":     {storage(`path = "/data"`) + fmt.Sprintf("log_file = %q", t.TempDir()+"/missing/a.log"), 0, "the folder does not exist"},
		"log folder":        {storage(`path = "/data"`) + fmt.Sprintf("log_file = %q", t.TempDir()+"/a.log"), 0, ""},
		"metrics first":     {`listener "tcp" { tls_disable = true, telemetry { metrics_only = true } }` + "\n" + cmdtest.RaftStorage, 0, "set api_addr"},
		"variable":          {storage(`path = "/data"`) + `pid_file = "$HOME/pid"`, 0, "pid_file"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			config, warnings, err := loadConfig([]string{cmdtest.WriteFiles(t, map[string]string{"a.hcl": c.text})}, cmdtest.Env(nil))
			if err != nil {
				t.Fatal(err)
			}
			got := strings.Join(append(warnings, config.review(time.Now().Add(c.later))...), "\n")
			if !strings.Contains(got, c.want) || (got == "") != (c.want == "") || strings.Contains(got, "\n") {
				t.Errorf("warnings %q, want %q", got, c.want)
			}
		})
	}
}
