package config

import (
	"cmp"
	"crypto/tls"
	"io/fs"
	"strconv"
	"strings"
)

// Proxy holds the listeners, api_proxy and cache.
type Proxy struct {
	Listeners   []Listener
	AddsToken   bool // to requests that have none
	ForcesToken bool // also replaces the token of a request
	Caches      bool
}

// Listener is an address at which the agent forwards requests.
type Listener struct {
	Network, Address string
	RequiresHeader   bool
	AllowsQuit       bool
	MetricsOnly      bool         // forwards nothing
	TLS              *ListenerTLS // nil for plain HTTP

	SocketMode              fs.FileMode
	SocketUser, SocketGroup string
}

// ListenerTLS holds the options of a listener that start with tls_.
type ListenerTLS struct {
	CertFile, KeyFile, ClientCAFile string
	RequiresClientCert              bool
	MinVersion                      uint16
}

func decodeProxy(root *block) Proxy {
	p := Proxy{Caches: root.has("cache")}
	for _, b := range []*block{root.merged("cache"), root.merged("api_proxy")} {
		p.AddsToken = convert(b, "use_auto_auth_token", p.AddsToken, `true, false or "force"`,
			func(text string) (bool, error) {
				if p.ForcesToken = strings.EqualFold(text, "force"); p.ForcesToken {
					return true, nil
				}
				return strconv.ParseBool(text)
			})
		b.ignore("the cache is only in memory, and each start gets a new token and new leases", "persist")
		b.ignore("every node of Grove answers consistently", "enforce_consistency", "when_inconsistent")
	}
	for _, b := range root.labeled("listener") {
		p.Listeners = append(p.Listeners, decodeListener(b))
	}
	return p
}

func decodeListener(b *block) Listener {
	l := Listener{
		Network: strings.ToLower(b.label), RequiresHeader: b.boolean("require_request_header", false),
		AllowsQuit:  b.merged("agent_api").boolean("enable_quit", false),
		MetricsOnly: b.choice("role", "default", "metrics_only") == "metrics_only",
	}
	if l.MetricsOnly {
		b.warn("role", "the agent has no metrics, so this listener answers with 404")
	}
	switch l.Network {
	case "tcp":
		l.Address = cmp.Or(b.text("address"), "127.0.0.1:8200")
	case "unix":
		l.Address, l.SocketMode = b.required("address"), b.mode("socket_mode")
		l.SocketUser, l.SocketGroup = b.text("socket_user"), b.text("socket_group")
	default:
		b.fail("type", "got %q, want tcp or unix", b.label)
	}
	if !b.boolean("tls_disable", l.Network == "unix" && !b.has("tls_cert_file")) {
		l.TLS = decodeListenerTLS(b)
	}
	b.refuseUnread("x_forwarded_for_")
	b.refuseUnread("proxy_protocol_")
	return l
}

func decodeListenerTLS(b *block) *ListenerTLS {
	t := &ListenerTLS{
		CertFile: b.text("tls_cert_file"), KeyFile: b.text("tls_key_file"), ClientCAFile: b.text("tls_client_ca_file"),
		RequiresClientCert: b.boolean("tls_require_and_verify_client_cert", false), MinVersion: tls.VersionTLS12,
	}
	if t.CertFile == "" || t.KeyFile == "" {
		b.fail("tls_cert_file", "want tls_cert_file and tls_key_file, or tls_disable = true")
	}
	if b.choice("tls_min_version", "tls12", "tls13") == "tls13" {
		t.MinVersion = tls.VersionTLS13
	}
	b.ignore("the agent has the defaults of Go",
		"tls_max_version", "tls_prefer_server_cipher_suites", "tls_disable_client_certs")
	b.refuseUnread("tls_")
	return t
}
