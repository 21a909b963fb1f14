package config

import (
	"cmp"
	"crypto/tls"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/go-sockaddr/template"
)

// Proxy holds the listeners, api_proxy and cache.
type Proxy struct {
	Program     Program
	Listeners   []Listener
	AddsToken   bool // to requests that have none
	ForcesToken bool // also replaces the token of a request
	Caches      bool
	Persist     *Persist // nil: the cache is only in memory
	// PrependsNamespace makes the namespace that a client names relative to the agent's.
	PrependsNamespace bool
}

// RoutePrefix returns the start of the paths that a listener answers itself.
func (p *Proxy) RoutePrefix() string { return "/" + string(cmp.Or(p.Program, AgentProgram)) + "/" }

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
	MinVersion, MaxVersion          uint16
	CipherSuites                    []uint16 // nil: those of Go
}

// serverOptions are the beginnings of a listener's options that Vault applies only in a server.
var serverOptions = []string{
	"max_request_", "http_", "x_forwarded_for_", "proxy_protocol_", "cors_", "custom_response_headers", "cluster_address",
	"purpose", "telemetry", "profiling", "inflight_requests_logging", "disable_unauthed_",
}

func decodeProxy(root *block, program Program) Proxy {
	p := Proxy{Program: program, Caches: root.has("cache")}
	cache, api := root.merged("cache"), root.merged("api_proxy")
	use := convert(api, tokenOption, tokenUse{}, `true, false or "force"`, parseTokenUse)
	p.AddsToken, p.ForcesToken = use.adds, use.forces
	cache.ignore("it belongs in the block api_proxy", tokenOption)
	if program == ProxyProgram && cache.boolean("disable_caching_dynamic_secrets", false) {
		p.Caches = false
	}
	cache.ignore("stored secrets are always read from the server", "cache_static_secrets",
		"static_secret_token_capability_refresh_interval", "static_secret_token_capability_refresh_behavior")
	p.Persist = decodePersist(cache)
	p.PrependsNamespace = api.boolean("prepend_configured_namespace", false)
	for _, b := range []*block{cache, api} {
		b.ignore("every node of Grove answers consistently", "enforce_consistency", "when_inconsistent")
	}
	for _, b := range root.labeled("listener") {
		p.Listeners = append(p.Listeners, decodeListener(b, program))
	}
	return p
}

func decodeListener(b *block, program Program) Listener {
	l := Listener{
		Network: strings.ToLower(b.label), RequiresHeader: b.boolean("require_request_header", false),
		AllowsQuit:  b.merged(string(program)+"_api").boolean("enable_quit", false),
		MetricsOnly: b.choice("role", "default", "metrics_only") == "metrics_only",
	}
	if l.MetricsOnly {
		b.warn("role", "the agent has no metrics, so this listener answers with 404")
	}
	switch l.Network {
	case "tcp":
		l.Address = convert(b, "address", "127.0.0.1:8200", "an address, or a template that gives one", expandAddress)
	case "unix":
		l.Address, l.SocketMode = b.required("address"), b.exactMode("socket_mode")
		l.SocketUser, l.SocketGroup = b.text("socket_user"), b.text("socket_group")
	default:
		b.fail("type", "got %q, want tcp or unix", b.label)
	}
	if !b.boolean("tls_disable", l.Network == "unix" && !b.has("tls_cert_file")) {
		l.TLS = decodeListenerTLS(b)
	}
	if b.boolean("stale_reads", false) {
		b.warn("stale_reads", "ignored, because only a server has a state to read: "+
			"set it in the server's listener that vault.address names")
	}
	for _, it := range slices.Clone(b.items) {
		if slices.ContainsFunc(serverOptions, func(start string) bool { return strings.HasPrefix(it.key, start) }) {
			b.ignore(noEffectInVault, it.key)
		}
	}
	return l
}

// expandAddress evaluates a template of go-sockaddr, such as {{ GetPrivateIP }}:8100.
func expandAddress(text string) (string, error) {
	if !strings.Contains(text, "{{") {
		return text, nil
	}
	address, err := template.Parse(text)
	if err == nil && (len(strings.Fields(address)) != 1 || strings.HasPrefix(address, ":")) {
		err = strconv.ErrSyntax // an empty host would listen on every interface
	}
	return strings.TrimSpace(address), err
}

var tlsVersions = map[string]uint16{
	"tls10": tls.VersionTLS10, "tls11": tls.VersionTLS11, "tls12": tls.VersionTLS12, "tls13": tls.VersionTLS13,
}

func decodeListenerTLS(b *block) *ListenerTLS {
	t := &ListenerTLS{
		CertFile: b.text("tls_cert_file"), KeyFile: b.text("tls_key_file"), ClientCAFile: b.text("tls_client_ca_file"),
		RequiresClientCert: b.boolean("tls_require_and_verify_client_cert", false),
		MinVersion:         tlsVersions[b.choice("tls_min_version", "tls12", "tls13", "tls11", "tls10")],
		MaxVersion:         tlsVersions[b.choice("tls_max_version", "tls13", "tls12", "tls11", "tls10")],
	}
	if t.CertFile == "" || t.KeyFile == "" {
		b.fail("tls_cert_file", "want tls_cert_file and tls_key_file, or tls_disable = true")
	}
	if t.MaxVersion != 0 && t.MaxVersion < t.MinVersion {
		b.fail("tls_max_version", "must not be less than tls_min_version")
		t.MaxVersion = 0
	}
	suites := slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites())
	for _, name := range b.names("tls_cipher_suites") {
		isNamed := func(s *tls.CipherSuite) bool { // the suites with ChaCha20 also have an older name
			return s.Name == name || strings.Replace(s.Name, "POLY1305_SHA256", "POLY1305", 1) == name
		}
		if i := slices.IndexFunc(suites, isNamed); i >= 0 {
			t.CipherSuites = append(t.CipherSuites, suites[i].ID)
		} else {
			b.fail("tls_cipher_suites", "%q is not a known cipher suite", name)
		}
	}
	// A listener asks for a certificate only if it requires one.
	if b.boolean("tls_disable_client_certs", false) && t.RequiresClientCert {
		b.warn("tls_disable_client_certs", "ignored, because tls_require_and_verify_client_cert is set")
	}
	b.ignore(noEffectInVault, "tls_prefer_server_cipher_suites")
	b.refuseUnread("tls_")
	return t
}
