package gatewayapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/internal/policycheck"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

const (
	settingPrefix = "gateway/"
	hostVariable  = "{host}"
)

// The presets that have rules of their own.
const (
	presetNginx        = "nginx"
	presetIngressNginx = "ingress-nginx"
	presetTraefik      = "traefik"
	presetEnvoy        = "envoy"
)

const presetNames = "nginx, ingress-nginx, haproxy, traefik, caddy or envoy"

// optionsVersion is the cluster version from which a gateway may have the preset ingress-nginx,
// allow_preflight, allow_encoded_slash and extra_methods. Older members would ignore these options,
// and drop them when they change the gateway.
const optionsVersion = 4

// Bounds of a configuration.
const (
	maxName    = 64
	maxText    = 255
	maxEntries = 64
)

var (
	namePattern   = lazyregexp.New(`^[\w-]+$`)
	sourcePattern = lazyregexp.New(`^(bearer|(header|cookie|query):[\w.-]+)$`)
	fieldPattern  = lazyregexp.New(`^(display_name|accessor|policies|entity_id|owner|groups|namespace|meta\.[\w.-]+)$`)
)

// gateway is the configuration of a gateway. Its JSON form is stored: never rename a key. In the
// stored form, an empty header name stands for that of the preset.
type gateway struct {
	Preset              string   `json:"preset"`
	PathPrefix          string   `json:"path_prefix"`
	MethodHeader        string   `json:"method_header"`
	HostHeader          string   `json:"host_header"`
	URIHeader           string   `json:"uri_header"`
	RequestIDHeader     string   `json:"request_id_header"`
	ClientAddressHeader string   `json:"client_address_header"`
	TrustedAddresses    []string `json:"trusted_addresses"`
	TokenFrom           []string `json:"token_from"`
	ResponseHeaders     []string `json:"response_headers"`

	// Uncharged records an explicit charge=false. The key "charge" cannot, because releases before 0.10.0
	// store false there by default. Charge is the opposite of Uncharged, and is stored for their nodes.
	// If one of them changes the gateway, it drops Uncharged, and the gateway charges again.
	Charge    bool `json:"charge"`
	Uncharged bool `json:"uncharged,omitempty"`

	// These keys are absent unless they are set: see optionsVersion.
	AllowPreflight    bool     `json:"allow_preflight,omitempty"`
	AllowEncodedSlash bool     `json:"allow_encoded_slash,omitempty"`
	ExtraMethods      []string `json:"extra_methods,omitempty"`

	// These keys are absent unless they are set: see request.ConstraintsFeature.
	ClientCertificateHeader string `json:"client_certificate_header,omitempty"`
	Audience                string `json:"audience,omitempty"`

	// Namespace is the path of the only namespace whose tokens pass, and "" for the root namespace. Its ID keeps
	// out a later namespace with that path.
	Namespace   string       `json:"namespace,omitempty"`
	NamespaceID namespace.ID `json:"namespace_id,omitempty"`

	headers []responseHeader // of ResponseHeaders
}

// presets holds default header names in the order of headerFields. The HTTP presets have none for
// the request ID and the client's address and certificate: unless the gateway overwrites these, a
// client sets them.
var presets = map[string][6]string{
	"":                 {},
	presetIngressNginx: {"X-Original-Method", "", urlHeader},
	presetNginx:        {"X-Original-Method", "X-Original-Host", "X-Original-URI"},
	"haproxy":          {"X-Original-Method", "X-Original-Host", "X-Original-URI"},
	presetTraefik:      {"X-Forwarded-Method", "X-Forwarded-Host", "X-Forwarded-Uri"},
	"caddy":            {"X-Forwarded-Method", "X-Forwarded-Host", "X-Forwarded-Uri"},
	presetEnvoy:        {EnvoyMethod, EnvoyHost, EnvoyURI, EnvoyRequestID, EnvoySource, EnvoyCertificate},
}

var headerFields = [6]string{
	"method_header", "host_header", "uri_header", "request_id_header", "client_address_header",
	"client_certificate_header",
}

// headerNames returns the fields of g in the order of headerFields.
func (g *gateway) headerNames() [6]*string {
	return [6]*string{
		&g.MethodHeader, &g.HostHeader, &g.URIHeader, &g.RequestIDHeader, &g.ClientAddressHeader,
		&g.ClientCertificateHeader,
	}
}

// CheckName returns an error if name cannot be the name of a gateway.
func CheckName(name string) error {
	if len(name) > maxName || !namePattern.MatchString(name) {
		return fmt.Errorf("gateway %.64q: a name has 1 to %d letters, digits, hyphens and underscores", name, maxName)
	}
	return nil
}

// decodeGateway decodes a stored configuration, and fills in the defaults of its preset.
func decodeGateway(stored []byte) (*gateway, error) {
	g := new(gateway)
	if err := json.Unmarshal(stored, g); err != nil {
		return nil, fmt.Errorf("decoding a gateway: %w", err)
	}
	g.Charge = !g.Uncharged
	for i, name := range g.headerNames() {
		*name = http.CanonicalHeaderKey(cmp.Or(*name, presets[g.Preset][i]))
	}
	for _, field := range g.ResponseHeaders {
		g.headers = append(g.headers, newResponseHeader(field))
	}
	if g.Namespace != "" && !slices.Contains(g.ResponseHeaders, namespaceField) {
		g.headers = append(g.headers, newResponseHeader(namespaceField))
	}
	return g, nil
}

// validate checks the stored form of a configuration.
func (g *gateway) validate() error {
	for i, name := range g.headerNames() {
		if *name != "" && (len(*name) > maxText || !namePattern.MatchString(*name)) {
			return fmt.Errorf("%s %.64q is not the name of a header", headerFields[i], *name)
		}
	}
	_, known := presets[g.Preset]
	prefix := strings.ReplaceAll(g.PathPrefix, hostVariable, "host") + "/"
	switch {
	case !known:
		return fmt.Errorf("preset %.64q: want %s", g.Preset, presetNames)
	case g.Preset == "" && (g.MethodHeader == "" || g.URIHeader == "" ||
		g.HostHeader == "" && strings.Contains(g.PathPrefix, hostVariable)):
		return errors.New("set preset (" + presetNames + "), or method_header, uri_header and, for {host}, host_header")
	case g.Preset == presetEnvoy && g.MethodHeader+g.HostHeader+g.URIHeader+g.ClientCertificateHeader != "":
		return errors.New("the preset envoy takes no method_header, host_header, uri_header or " +
			"client_certificate_header: Envoy's message has these values")
	case !strings.HasPrefix(prefix, acl.ExternalPrefix) || len(prefix) > maxText ||
		policycheck.ValidatePath(prefix) != nil || strings.ContainsAny(prefix, "{}*+"):
		return fmt.Errorf("path_prefix %.64q: want a path below app/ without wildcards and under %d bytes, "+
			"such as app/shop or app/{host}", g.PathPrefix, maxText)
	case g.ClientAddressHeader != "" && len(g.TrustedAddresses) == 0:
		return errors.New("client_address_header needs trusted_addresses, the addresses of the gateway")
	case g.ClientCertificateHeader != "" && len(g.TrustedAddresses) == 0:
		return errors.New("client_certificate_header needs trusted_addresses, the addresses of the gateway")
	case len(g.Audience) > token.MaxConstraintText:
		return fmt.Errorf("audience has at most %d bytes", token.MaxConstraintText)
	}
	return g.validateLists()
}

func (g *gateway) validateLists() error {
	if len(g.TokenFrom) == 0 || max(len(g.TokenFrom), len(g.ResponseHeaders), len(g.ExtraMethods)) > maxEntries {
		return fmt.Errorf("token_from needs an entry, and token_from, response_headers and extra_methods "+
			"have at most %d each", maxEntries)
	}
	if _, err := engine.ParseCIDRs(g.TrustedAddresses); err != nil {
		return fmt.Errorf("trusted_addresses: %w", err)
	}
	for _, source := range g.TokenFrom {
		if len(source) > maxText || !sourcePattern.MatchString(source) {
			return fmt.Errorf("token_from %.64q: want bearer, header:NAME, cookie:NAME or query:NAME", source)
		}
	}
	var names []string
	for _, field := range g.ResponseHeaders {
		name := newResponseHeader(field).name
		switch {
		case len(field) > maxText || !fieldPattern.MatchString(field):
			return fmt.Errorf("response_headers %.64q: want display_name, accessor, policies, entity_id, owner, "+
				"groups, namespace or meta.KEY", field)
		case slices.Contains(names, name):
			return fmt.Errorf("response_headers: two entries set the header %s", name)
		}
		names = append(names, name)
	}
	return validateExtraMethods(g.ExtraMethods)
}

// needsOptionsVersion reports whether g has an option that needs optionsVersion.
func (g *gateway) needsOptionsVersion() bool {
	return g.Preset == presetIngressNginx || g.AllowPreflight || g.AllowEncodedSlash || len(g.ExtraMethods) > 0
}

// maxCachedBytes is the stored size of the configurations after which a Cache is emptied.
const maxCachedBytes = 4 << 20

// Cache holds decoded configurations. The zero value is empty. It is safe for concurrent use.
type Cache struct {
	byVersion sync.Map // the version of a setting is a digest of its value
	bytes     atomic.Int64
}

// get returns the current configuration of a gateway, nil if there is none. It is read-only.
func (c *Cache) get(scope request.ScopeReader, name string) (*gateway, error) {
	stored, version := scope.Settings().Get(settingPrefix + name)
	if stored == nil {
		return nil, nil
	}
	if g, ok := c.byVersion.Load(version); ok {
		return g.(*gateway), nil
	}
	g, err := decodeGateway(stored)
	if err != nil {
		return nil, err
	}
	if size := int64(len(stored)); c.bytes.Add(size) > maxCachedBytes {
		c.bytes.Store(size)
		c.byVersion.Clear()
	}
	c.byVersion.Store(version, g)
	return g, nil
}
