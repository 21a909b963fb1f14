package server

import (
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

func TestConnectionsFitOpenFiles(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name        string
		files       int
		configured  []connectionLimits
		want        []connectionLimits
		wantWarning bool
	}{
		{"room", 1 << 20, []connectionLimits{{}}, []connectionLimits{{16384, 8192}}, false},
		{"unknown", 0, []connectionLimits{{}}, []connectionLimits{{16384, 8192}}, false},
		{"just enough", 1512, []connectionLimits{{1000, 10}}, []connectionLimits{{1000, 10}}, false},
		{"too low", 1024, []connectionLimits{{}}, []connectionLimits{{512, 512}}, true},
		{"very low", 256, []connectionLimits{{1000, 10}}, []connectionLimits{{128, 10}}, true},
		{"two listeners", 1024, []connectionLimits{{3000, 0}, {1000, 0}}, []connectionLimits{{384, 384}, {128, 128}}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			var out cmdtest.Buffer
			var ls []listenerConfig
			for _, l := range c.configured {
				ls = append(ls, listenerConfig{connections: l})
			}
			fitFileLimit(ls, c.files, hclog.New(&hclog.LoggerOptions{Output: &out}))
			for i, l := range ls {
				if l.connections != c.want[i] {
					t.Errorf("listener %d: %+v, want %+v", i, l.connections, c.want[i])
				}
			}
			if warned := strings.Contains(out.String(), "open files is too low"); warned != c.wantWarning {
				t.Errorf("warning: %q, want one: %v", out.String(), c.wantWarning)
			}
		})
	}
}

func TestLimitOptions(t *testing.T) {
	t.Parallel()
	load := func(top, listener string) (*config, error) {
		dir := cmdtest.WriteFiles(t, map[string]string{"a.hcl": cmdtest.RaftStorage + top + "\nlistener \"tcp\" {\n  tls_disable = true\n" + listener + "\n}\n"})
		c, _, err := loadConfig([]string{dir}, cmdtest.Env(nil))
		return c, err
	}
	c, err := load("max_requests = 10\nmax_requests_waiting = 20\nmax_request_wait = \"3s\"\nmax_body_memory = 67108864\nlogin_rate = -1", "max_connections = 100\nmax_connections_per_client = 30")
	if err != nil {
		t.Fatal(err)
	}
	if l := c.Limits; l.Requests != 10 || l.Waiting != 20 || l.Wait != 3*time.Second || l.BodyBytes != 64<<20 || l.LoginRate != -1 {
		t.Errorf("limits are %+v", l)
	}
	if got := c.Listeners[0].Connections; got != (connectionLimits{100, 30}) {
		t.Errorf("connections are %+v", got)
	}
	for listener, part := range map[string]string{
		"max_connections = -1":                                "cannot be negative",
		"max_connections = 5\nmax_connections_per_client = 6": "is above max_connections",
		"max_connections = \"many\"":                          "want a whole number",
	} {
		if _, err := load("", listener); err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("%s: error %v, want %q", listener, err, part)
		}
	}
}

// TestPermissionOptions checks the options and defaults for stale reads and audit devices.
func TestPermissionOptions(t *testing.T) {
	t.Parallel()
	plan := func(top string) (*nodeConfig, error) {
		dir := cmdtest.WriteFiles(t, map[string]string{"a.hcl": cmdtest.RaftStorage + top + "\nlistener \"tcp\" {\n  tls_disable = true\n}\n"})
		c, _, err := loadConfig([]string{dir}, cmdtest.Env(nil))
		if err != nil {
			return nil, err
		}
		return c.nodeConfig(hclog.NewNullLogger())
	}
	for _, tc := range []struct {
		top         string
		stale       time.Duration
		directory   string
		raw, prefix bool
	}{
		{"", 10 * time.Second, "/var/log/grove", false, false},
		{"max_stale_age = 0\naudit_directory = \"\"", -1, "", false, false},
		{"max_stale_age = \"1m\"\naudit_directory = \"/logs\"\nallow_audit_log_raw = true\nallow_audit_log_prefixing = true", time.Minute, "/logs", true, true},
	} {
		n, err := plan(tc.top)
		if err != nil {
			t.Errorf("%q: %v", tc.top, err)
			continue
		}
		p := n.permissions
		if n.api.Limits.StaleAge != tc.stale || p.Directory != tc.directory || p.Raw != tc.raw || p.Prefix != tc.prefix || p.DataDir != n.cluster.DataDir {
			t.Errorf("%q: stale reads %s, audit devices %+v", tc.top, n.api.Limits.StaleAge, p)
		}
	}
	for top, part := range map[string]string{"max_stale_age = -1": "max_stale_age", `audit_directory = "logs"`: "want an absolute path"} {
		if _, err := plan(top); err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("%s: error %v, want %q", top, err, part)
		}
	}
}

func TestListenerOverridesTheDefaultRequestDuration(t *testing.T) {
	for text, want := range map[[2]string]time.Duration{
		{"", ""}: 90 * time.Second,
		{`default_max_request_duration = "2m"`, ""}:                         2 * time.Minute,
		{`default_max_request_duration = "2m"`, "max_request_duration = 5"}: 5 * time.Second,
		{"", `max_request_duration = "soon"`}:                               90 * time.Second,
	} {
		file := cmdtest.RaftStorage + text[0] + "\nlistener \"tcp\" {\ntls_disable = true\n" + text[1] + "\n}\n"
		c, _, err := loadConfig([]string{cmdtest.WriteFiles(t, map[string]string{"a.hcl": file})}, cmdtest.Env(nil))
		if err != nil {
			t.Fatal(err)
		}
		if got := c.requestDuration(&c.Listeners[0]); got != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}
