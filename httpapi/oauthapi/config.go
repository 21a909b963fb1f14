package oauthapi

import (
	"cmp"
	"net/url"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Keys of the settings, whose values are plain text.
const (
	issuerSetting = "oidc/issuer"
	mountSetting  = "oidc/approle_mount"
)

const maxIssuer = 512

func configRoutes() []request.Route {
	return []request.Route{
		{Path: identityPath + "config", Ops: request.Ops{
			acl.Read: request.Read(readIssuer), acl.Update: request.Write(engine.Fields{"issuer": engine.Text}, writeIssuer),
		}},
		{Path: oauthPath + "config", Sudo: true, Ops: request.Ops{
			acl.Read: request.Read(readClientMount), acl.Update: request.Write(engine.Fields{"approle_mount": engine.Text}, writeClientMount),
		}},
	}
}

func textSetting(rq *request.Context, key string) string {
	value, _ := rq.Node.Settings().Get(key)
	return string(value)
}

func readIssuer(rq *request.Context) (*wire.Response, error) {
	return identityData(map[string]any{"issuer": textSetting(rq, issuerSetting)}), nil
}

func writeIssuer(rq *request.Context) (*wire.Response, error) {
	if !rq.Fields.Has("issuer") {
		return nil, nil
	}
	issuer := rq.Fields.Text("issuer")
	if issuer != "" {
		u, err := url.Parse(issuer)
		if err != nil || len(issuer) > maxIssuer || u.Hostname() == "" || issuer != "https://"+u.Host && issuer != "http://"+u.Host {
			return nil, apierror.BadRequest("invalid issuer, which must include only a scheme, host, and optional port (e.g. https://example.com:8200)")
		}
		rq.Warn("verifiers must expect the issuer %s", issuer+issuerPath)
	}
	return nil, rq.PutSetting(issuerSetting, []byte(issuer))
}

// baseURL returns the configured issuer, or else the API address of the member with the lowest ID.
func baseURL(rq *request.Context) (string, error) {
	base := textSetting(rq, issuerSetting)
	if base != "" {
		return base, nil
	}
	rq.Node.Store.View(func(m *fsm.Machine) {
		for _, member := range m.Membership().All() {
			base = cmp.Or(base, member.APIAddr)
		}
	})
	if base == "" {
		return "", fsm.Errorf(fsm.Unavailable, "no member has an API address: set issuer in identity/oidc/config")
	}
	return strings.TrimSuffix(base, "/"), nil
}

// clientMount returns the path, below auth/, of the AppRole mount that authenticates clients.
func clientMount(rq *request.Context) string { return cmp.Or(textSetting(rq, mountSetting), "approle") }

func isAppRoleMount(rq *request.Context, name string) bool {
	mountPath := "auth/" + name + "/"
	mt := rq.Node.MountOf(mountPath)
	return mt.Type == "approle" && mt.Path == mountPath
}

func readClientMount(rq *request.Context) (*wire.Response, error) {
	return &wire.Response{Data: map[string]any{"approle_mount": clientMount(rq)}, MountType: "system"}, nil
}

func writeClientMount(rq *request.Context) (*wire.Response, error) {
	name := strings.Trim(rq.Fields.Text("approle_mount"), "/")
	if !isAppRoleMount(rq, name) {
		return nil, apierror.BadRequest("approle_mount: no AppRole method is enabled at %q", "auth/"+name)
	}
	return nil, rq.PutSetting(mountSetting, []byte(name))
}
