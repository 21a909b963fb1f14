package oauthapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"net/url"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/idtoken"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/setting"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var entitySubjectFeature = request.Feature{Name: "subject=entity", Since: fsm.TemplatesVersion}

// Keys of the settings.
const (
	issuerSetting = "oidc/issuer"        // a tokenConfig
	mountSetting  = "oidc/approle_mount" // plain text
)

const maxIssuer = 512

func configRoutes() []request.Route {
	return []request.Route{
		{Path: identityPath + "config", Ops: request.Ops{
			acl.Read:   request.Read(readTokenConfig),
			acl.Update: request.Write(engine.Fields{"issuer": engine.Text, "subject": engine.Text}, writeTokenConfig),
		}},
		{Path: oauthPath + "config", Entrance: request.BySudo, Ops: request.Ops{
			acl.Read:   request.Read(readClientMount),
			acl.Update: request.Write(engine.Fields{"approle_mount": engine.Text}, writeClientMount),
		}},
	}
}

// tokenConfig is the configuration of identity tokens. With the default subject, it is stored as
// the plain issuer, which all releases read. Otherwise it is stored as JSON.
type tokenConfig struct {
	Issuer  string `json:"issuer"`
	Subject string `json:"subject"`
}

func loadTokenConfig(settings setting.Table) (c tokenConfig) {
	value, _ := settings.Get(issuerSetting)
	if !bytes.HasPrefix(value, []byte("{")) || json.Unmarshal(value, &c) != nil {
		return tokenConfig{Issuer: string(value), Subject: accessorSubject}
	}
	return c
}

func readTokenConfig(rq *request.Context) (*wire.Response, error) {
	c := loadTokenConfig(rq.Scope().Settings())
	return identityData(map[string]any{"issuer": c.Issuer, "subject": c.Subject}), nil
}

// writeTokenConfig changes the given fields.
func writeTokenConfig(rq *request.Context) (*wire.Response, error) {
	if !rq.Fields.Has("issuer") && !rq.Fields.Has("subject") {
		return nil, nil
	}
	settings := rq.Scope().Settings()
	c := loadTokenConfig(settings)
	engine.Set(rq.Fields, "issuer", &c.Issuer)
	engine.Set(rq.Fields, "subject", &c.Subject)
	if rq.Fields.Text("issuer") != "" {
		if err := checkIssuer(c.Issuer); err != nil {
			return nil, err
		}
		rq.Warn("verifiers must expect the issuer %s", c.Issuer+issuerPath)
		if len(settings.Names(idtoken.ClientPrefix)) > 0 {
			rq.Warn("applications must expect the issuer of their provider, by default %s",
				c.Issuer+providerURLPath+idtoken.DefaultProvider)
			warnOfUnencryptedIssuer(rq, c.Issuer)
		}
	}
	switch {
	case c.Subject == accessorSubject:
		return nil, rq.PutSetting(issuerSetting, []byte(c.Issuer), settings.Read(issuerSetting))
	case c.Subject != entitySubject:
		return nil, apierror.BadRequest("subject %.64q: want accessor or entity", c.Subject)
	case entitySubjectFeature.Missing(rq.Node):
		return nil, entitySubjectFeature.Refusal()
	}
	return nil, save(rq, settings, issuerSetting, c)
}

// checkIssuer refuses an address that has more than a scheme, a host and a port.
func checkIssuer(address string) error {
	u, err := url.Parse(address)
	if err != nil || len(address) > maxIssuer || u.Hostname() == "" ||
		(address != "https://"+u.Host && address != "http://"+u.Host) {
		return apierror.BadRequest("invalid issuer, which must include only a scheme, host, " +
			"and optional port (e.g. https://example.com:8200)")
	}
	return nil
}

// warnOfUnencryptedIssuer warns if people would sign in at address without TLS.
func warnOfUnencryptedIssuer(rq *request.Context, address string) {
	if u, err := url.Parse(address); err == nil && idtoken.IsUnencrypted(u) {
		rq.Warn("the issuer uses http, so passwords, codes and tokens cross the network unencrypted: use https")
	}
}

// baseURL returns the configured issuer, or else the API address of the member with the lowest ID.
func baseURL(rq *request.Context) (string, error) {
	base := loadTokenConfig(rq.Scope().Settings()).Issuer
	if base != "" {
		return base, nil
	}
	rq.Scope().View(func(v fsm.ScopeView) { base = v.APIAddress() })
	if base == "" {
		return "", fsm.Errorf(fsm.Unavailable, "no member has an API address: set issuer in identity/oidc/config")
	}
	return strings.TrimSuffix(base, "/"), nil
}

// clientMount returns the path, below auth/, of the AppRole mount that authenticates clients.
func clientMount(rq *request.Context) string {
	name, _ := rq.Scope().Settings().Get(mountSetting)
	return cmp.Or(string(name), "approle")
}

func isAppRoleMount(rq *request.Context, name string) bool {
	mountPath := "auth/" + name + "/"
	mt := rq.Scope().MountOf(mountPath)
	return mt.Type == "approle" && mt.Path == mountPath
}

func readClientMount(rq *request.Context) (*wire.Response, error) {
	return wire.System(map[string]any{"approle_mount": clientMount(rq)}), nil
}

func writeClientMount(rq *request.Context) (*wire.Response, error) {
	name := strings.Trim(rq.Fields.Text("approle_mount"), "/")
	if !isAppRoleMount(rq, name) {
		return nil, apierror.BadRequest("approle_mount: no AppRole method is enabled at %q", "auth/"+name)
	}
	return nil, rq.PutSetting(mountSetting, []byte(name))
}
