package gatewayapi

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var ownerHeaderFeature = request.Feature{Name: "the header entity_id, owner or groups", Since: fsm.IdentityVersion}

var optionsFeature = request.Feature{
	Name:   "the preset ingress-nginx, allow_preflight, allow_encoded_slash and extra_methods",
	Plural: true, Since: optionsVersion,
}

var gatewayFields = Schema.Kinds()

// gatewayData is a configuration as a read shows it, with the keys that the stored form omits.
type gatewayData struct {
	*gateway
	AllowPreflight    bool     `json:"allow_preflight"`
	AllowEncodedSlash bool     `json:"allow_encoded_slash"`
	ExtraMethods      []string `json:"extra_methods"`

	ClientCertificateHeader string `json:"client_certificate_header"`
	Audience                string `json:"audience"`

	// These fields hide stored keys that no write takes.
	NamespaceID struct{} `json:"namespace_id,omitzero"`
	Uncharged   struct{} `json:"uncharged,omitzero"`
}

// Routes returns the routes that configure gateways.
func Routes() []request.Route {
	return []request.Route{
		{Path: "sys/grove/gateways/", Entrance: request.BySudo, Ops: request.Ops{acl.List: request.Read(listGateways)}},
		{Path: "sys/grove/gateways/{name}", Entrance: request.BySudo, Ops: request.Ops{
			acl.Read: request.Read(readGateway), acl.Update: request.Write(gatewayFields, writeGateway),
			acl.Delete: request.Write(nil, deleteGateway),
		}},
	}
}

func listGateways(rq *request.Context) (*wire.Response, error) {
	return wire.List(rq.Scope().Settings().Names(settingPrefix), "system")
}

func readGateway(rq *request.Context) (*wire.Response, error) {
	stored, _ := rq.Scope().Settings().Get(settingPrefix + rq.Fields.Text("name"))
	if stored == nil {
		return nil, apierror.ErrNotFound
	}
	g, err := decodeGateway(stored)
	if err != nil {
		return nil, err
	}
	data := &gatewayData{
		gateway: g, AllowPreflight: g.AllowPreflight, AllowEncodedSlash: g.AllowEncodedSlash,
		ExtraMethods: wire.OrEmpty(g.ExtraMethods), ClientCertificateHeader: g.ClientCertificateHeader, Audience: g.Audience,
	}
	return wire.System(data), nil
}

// writeGateway creates a gateway or changes the given fields.
func writeGateway(rq *request.Context) (*wire.Response, error) {
	name, settings := rq.Fields.Text("name"), rq.Scope().Settings()
	g := gateway{
		PathPrefix: acl.ExternalPrefix + name, TrustedAddresses: []string{},
		TokenFrom: []string{"header:X-Vault-Token", "bearer"}, ResponseHeaders: []string{"display_name", "accessor"},
	}
	if stored, _ := settings.Get(settingPrefix + name); stored != nil {
		if err := json.Unmarshal(stored, &g); err != nil {
			return nil, err
		}
	}
	g.update(rq.Fields)
	if rq.Fields.Has("charge") {
		g.Uncharged = !wantsCharge(rq.Input.Data["charge"], rq.Fields)
	}
	g.Charge = !g.Uncharged
	if err := cmp.Or(refuseUnknownFields(rq), CheckName(name), g.validate()); err != nil {
		return nil, apierror.BadRequest("%v", err)
	}
	if g.needsOptionsVersion() && optionsFeature.Missing(rq.Node) {
		return nil, optionsFeature.Refusal()
	}
	if slices.ContainsFunc(g.ResponseHeaders, isOwnerField) && ownerHeaderFeature.Missing(rq.Node) {
		return nil, ownerHeaderFeature.Refusal()
	}
	if g.ClientCertificateHeader+g.Audience != "" && request.ConstraintsFeature.Missing(rq.Node) {
		return nil, request.ConstraintsFeature.Refusal()
	}
	if err := g.updateNamespace(rq); err != nil {
		return nil, err
	}
	g.warnOfClientValues(rq)
	value, err := json.Marshal(&g)
	if err != nil {
		return nil, err
	}
	return nil, rq.PutSetting(settingPrefix+name, value, settings.Read(settingPrefix+name))
}

// warnOfClientValues warns of options that rely on values which ingress-nginx takes from the client.
func (g *gateway) warnOfClientValues(rq *request.Context) {
	if g.Preset != presetIngressNginx {
		return
	}
	if strings.EqualFold(g.RequestIDHeader, "X-Request-ID") {
		rq.Warn("ingress-nginx keeps the X-Request-ID of a client, which can then repeat a request without a charge: " +
			"unset request_id_header")
	}
	if strings.Contains(g.PathPrefix, hostVariable) {
		rq.Warn("ingress-nginx reports the client's Host header, which can differ from the host that it routes to: " +
			"use one gateway for each Ingress instead of {host}")
	}
}

// refuseUnknownFields keeps a misspelled restriction from being stored as no restriction.
func refuseUnknownFields(rq *request.Context) error {
	if unknown := rq.IgnoredFields; len(unknown) > 0 {
		return apierror.BadRequest("unknown field %.64q: want %s",
			unknown[0], strings.Join(slices.Sorted(maps.Keys(gatewayFields)), ", "))
	}
	return nil
}

func (g *gateway) update(fields engine.Values) {
	engine.Set(fields, "preset", &g.Preset)
	engine.Set(fields, "path_prefix", &g.PathPrefix)
	engine.Set(fields, "audience", &g.Audience)
	engine.Set(fields, "trusted_addresses", &g.TrustedAddresses)
	engine.Set(fields, "token_from", &g.TokenFrom)
	engine.Set(fields, "response_headers", &g.ResponseHeaders)
	engine.Set(fields, "allow_preflight", &g.AllowPreflight)
	engine.Set(fields, "allow_encoded_slash", &g.AllowEncodedSlash)
	engine.Set(fields, "extra_methods", &g.ExtraMethods)
	g.PathPrefix = strings.TrimSuffix(g.PathPrefix, "/")
	for i, name := range g.headerNames() {
		engine.Set(fields, headerFields[i], name)
		// A read shows the defaults. Written back, they must not outlast a change of the preset.
		if strings.EqualFold(*name, presets[g.Preset][i]) {
			*name = ""
		}
	}
}

func deleteGateway(rq *request.Context) (*wire.Response, error) {
	return nil, rq.PutSetting(settingPrefix+rq.Fields.Text("name"), nil)
}
