package server

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

// configWithListeners has one listener for each text of options.
func configWithListeners(t *testing.T, options ...string) *config {
	t.Helper()
	text := cmdtest.RaftStorage
	for i, o := range options {
		text += fmt.Sprintf("listener \"tcp\" {\naddress = \"127.0.0.1:%d\"\ntls_disable = true\n%s\n}\n", 8200+10*i, o)
	}
	c, _, err := loadText(t, text, nil)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestListenerAppliesItsRestrictions(t *testing.T) {
	t.Parallel()
	const (
		header, chroot, addresses = "require_request_header = true", `chroot_namespace = "red"`, "redact_addresses = true"

		body = `{"cluster_address":"c","cluster_name":"n","leader_address":"l","t":1,"version":"v"}`
	)
	api := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, body) })
	for _, tc := range []struct {
		listeners       []string // the request goes to the first
		request, header string
		status          int
		want            string
	}{
		{[]string{header}, "GET /v1/secret/a", "", 412, "require_request_header"},
		{[]string{header}, "PUT /v1/sys/init", "", 412, "require_request_header"},
		{[]string{header}, "GET /v1/secret/a", "true", 200, body},
		{[]string{header}, "GET /v1/sys/health", "", 200, body},
		{[]string{header}, "GET /v1/sys/grove/cluster", "", 200, body},
		{[]string{"disable_replication_status_endpoints = true"}, "GET /v1/sys/replication/status", "", 404, "disable_"},
		{[]string{"redact_version = true"}, "GET /v1/sys/health", "", 200, `"l","t":1,"version":""`},
		{[]string{"redact_version = true"}, "GET /v1/secret/a", "", 200, body},
		{[]string{"redact_cluster_name = true"}, "PUT /v1/sys/unseal", "", 200, `"cluster_name":""`},
		{[]string{addresses}, "GET /v1/sys/leader", "", 200, `"cluster_address":"","cluster_name":"n","leader_address":""`},
		{[]string{addresses}, "GET /v1/sys/grove/cluster", "", 200, `"cluster_address":"c"`},
		{[]string{addresses, ""}, "GET /v1/sys/grove/cluster", "", 200, `"cluster_address":""`},
		{[]string{chroot, ""}, "GET /v1/secret/a", "", 403, "chroot_namespace"},
		{[]string{chroot, ""}, "GET /v1/sys/health", "", 200, body},
		{[]string{chroot}, "GET /v1/secret/a", "", 200, body},
	} {
		method, path, _ := strings.Cut(tc.request, " ")
		w, r := httptest.NewRecorder(), httptest.NewRequest(method, path, nil)
		r.Header.Set("X-Vault-Request", tc.header)
		configWithListeners(t, tc.listeners...).restrictionsOf(0).wrap(api).ServeHTTP(w, r)
		if w.Code != tc.status || !strings.Contains(w.Body.String(), tc.want) {
			t.Errorf("%+v: got %d and %s", tc, w.Code, w.Body)
		}
	}
}

func TestListenerAddsCustomHeaders(t *testing.T) {
	t.Parallel()
	c := configWithListeners(t, `custom_response_headers {
		"default" = { "x-a" = ["1", "2"], "Content-Type" = ["other"], "Content-Security-Policy" = ["custom"] }
		"4xx" = { "X-A" = ["class"] }
		"404" = { "X-A" = ["status"] }
	}`)
	for status, want := range map[int]string{200: "1; 2", 403: "class", 404: "status"} {
		w := httptest.NewRecorder()
		c.restrictionsOf(0).wrap(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "own")
			w.Header().Set("Content-Security-Policy", "own")
			w.WriteHeader(status)
		})).ServeHTTP(w, httptest.NewRequest("GET", "/", nil))
		want = "map[Content-Security-Policy:[own custom] Content-Type:[own] X-A:[" + want + "]]"
		if got := fmt.Sprint(w.Result().Header); got != want {
			t.Errorf("status %d: got %s, want %s", status, got, want)
		}
	}
}

func TestKeyExchangesAreRead(t *testing.T) {
	t.Parallel()
	got := configWithListeners(t, `tls_key_exchange_preferences = ["X25519MLKEM768", "CurveP384"]`).Listeners[0].TLS.KeyExchanges
	if want := []tls.CurveID{tls.X25519MLKEM768, tls.CurveP384}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestNewNodeRefusesARestrictionWithoutEffect(t *testing.T) {
	t.Parallel()
	for _, option := range []string{
		`chroot_namespace = "red"`, `role = "metrics_only"`, `max_json_depth = 10`, `redact_version = "yes"`,
	} {
		name, _, _ := strings.Cut(option, " ")
		_, err := configWithListeners(t, "", option).nodeConfig(hclog.NewNullLogger())
		if err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: got %v, want a refusal that names the option", option, err)
		}
	}
}
