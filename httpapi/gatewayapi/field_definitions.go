package gatewayapi

import "github.com/tokengrove/grove/engine"

// Schema defines the fields of a gateway.
var Schema = &engine.Schema{
	Noun:     "gateway",
	Help:     "A gateway lets a reverse proxy ask Grove whether a request may pass.",
	Deletion: "Grove refuses all checks for this gateway, so its proxy admits no request.",
	Groups: []engine.Group{
		{Title: "Proxy", Fields: []engine.Field{
			{Name: "preset", Kind: engine.Text,
				Choices: []string{presetNginx, presetIngressNginx, "haproxy", presetTraefik, "caddy", presetEnvoy},
				Help:    "The kind of proxy. For any other, leave this empty and name its headers below."},
			{Name: "path_prefix", Kind: engine.Text,
				Help: "Policies see the path of a request below this prefix. A new gateway has app/NAME. " +
					"{host} stands for the host."},
			{Name: "charge", Kind: engine.Boolean, Default: "true",
				Help: "Each allowed request consumes one use of a use-limited token. " +
					"Turn this off only if the application checks the token with Grove again."},
			{Name: "token_from", Kind: engine.Strings, Default: "header:X-Vault-Token,bearer",
				Help: "Where clients send their token: bearer, header:NAME, cookie:NAME or query:NAME."},
			{Name: "response_headers", Kind: engine.Strings, Default: "display_name,accessor",
				Help: "The properties that the proxy gets: display_name, accessor, policies, entity_id, owner, " +
					"groups, namespace or meta.KEY."},
			{Name: "trusted_addresses", Kind: engine.Strings,
				Help: "The networks from which the proxy connects. Without any, every address may ask."},
			{Name: "audience", Kind: engine.Text,
				Help: "The name of the application. A token that has an audience is refused unless it includes this name."},
			{Name: namespaceField, Kind: engine.Text,
				Help: "The path of the only namespace whose tokens pass. By default, that is the root namespace."},
		}},
		{Title: "Headers of the proxy", Advanced: true, Fields: []engine.Field{
			{
				Name: "method_header", Kind: engine.Text,
				Help: "Contains the method of the client's request. By default, the preset names it.",
			},
			{Name: "host_header", Kind: engine.Text, Help: "Contains its host. By default, the preset names it."},
			{Name: "uri_header", Kind: engine.Text, Help: "Contains its path and query. By default, the preset names it."},
			{Name: "request_id_header", Kind: engine.Text,
				Help: "Contains the proxy's ID of the request, so that a repeated check is charged once. " +
					"The proxy must overwrite it."},
			{Name: "client_address_header", Kind: engine.Text,
				Help: "Contains the client's address, for tokens that are bound to networks. It needs trusted addresses."},
			{Name: "client_certificate_header", Kind: engine.Text,
				Help: "Contains the client's certificate, for tokens that are bound to one. It needs trusted addresses, " +
					"and the proxy must overwrite it."},
		}},
		{Title: "Special requests", Advanced: true, Fields: []engine.Field{
			{
				Name: "allow_preflight", Kind: engine.Boolean,
				Help: "Admits the CORS preflight requests of browsers, which carry no token.",
			},
			{
				Name: "allow_encoded_slash", Kind: engine.Boolean,
				Help: "Admits %2F in paths if the policies allow every reading of it.",
			},
			{
				Name: "extra_methods", Kind: engine.Strings,
				Help: "Further HTTP methods with the capability that each needs, such as PROPFIND:read.",
			},
		}},
	},
}
