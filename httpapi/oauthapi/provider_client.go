package oauthapi

import (
	"cmp"
	"encoding/hex"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/idtoken"
	"github.com/tokengrove/grove/fsm/setting"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
	"github.com/tokengrove/grove/httpapi/wire"
)

// The defaults of a client, as in Vault. Scanners for leaked secrets know the prefix.
const (
	defaultClientTTL   = 24 * time.Hour
	clientSecretPrefix = "hvo_secret_"
	clientIDBytes      = 16
	clientSecretBytes  = 32
)

// instanceBytes is the size of the Instance of a client or a resource.
const instanceBytes = 8

func (a *api) clientRoutes() []request.Route {
	fields := engine.Fields{
		"redirect_uris": engine.Strings, "assignments": engine.Strings, "key": engine.Text, "client_type": engine.Text,
		"id_token_ttl": engine.Seconds, "access_token_ttl": engine.Seconds,
		"client_id": engine.Text, "client_secret": engine.Text,
		"authorization_code": engine.Boolean, "client_credentials": engine.Boolean,
	}
	return collection(idtoken.ClientPrefix, request.Ops{
		acl.List:   request.Read(a.listClients),
		acl.Read:   request.Read(readClient),
		acl.Update: providerWrite(fields, a.writeClient),
		acl.Delete: providerWrite(nil, deleteClient),
	})
}

// clientNames lists the clients that satisfy match, for an error.
func (a *api) clientNames(settings setting.Table, match func(*idtoken.Client) bool) (string, error) {
	clients, err := a.clients.Clients(settings)
	var names []string
	for _, c := range clients.All {
		if match(c) {
			names = append(names, c.Name)
		}
	}
	return strings.Join(names, ", "), err
}

// clientData describes a client without its secret.
func clientData(c *idtoken.Client) map[string]any {
	return map[string]any{
		"client_id": c.ID, "client_type": string(c.Type), "key": c.Key,
		"redirect_uris": wire.OrEmpty(c.RedirectURIs), "assignments": wire.OrEmpty(c.Assignments),
		"id_token_ttl": wire.Seconds(c.IDTokenTTL), "access_token_ttl": wire.Seconds(c.AccessTokenTTL),
	}
}

func (a *api) listClients(rq *request.Context) (*wire.Response, error) {
	clients, err := a.clients.Clients(rq.Scope().Settings())
	if err != nil {
		return nil, err
	}
	var names []string
	info := map[string]any{}
	for _, c := range clients.All {
		names = append(names, c.Name)
		info[c.Name] = clientData(c)
	}
	return listWithInfo(names, info)
}

func readClient(rq *request.Context) (*wire.Response, error) {
	c, err := idtoken.LoadClient(rq.Scope().Settings(), rq.Fields.Text("name"))
	if c == nil {
		return nil, cmp.Or[error](err, apierror.ErrNotFound)
	}
	data := clientData(c)
	if c.IsPublic() {
		return identityData(data), nil
	}
	if rq.Node.Keys == nil {
		return nil, request.ErrNoKeys
	}
	if data["client_secret"], err = c.Secret(rq.Node.Keys); err != nil {
		return nil, err
	}
	return identityData(data), nil
}

// writeClient creates a client or changes the given fields.
func (a *api) writeClient(rq *request.Context) (*wire.Response, error) {
	settings := rq.Scope().Settings()
	c, err := loadForWrite(rq, settings, idtoken.ClientPrefix, &idtoken.Client{
		Type: idtoken.Confidential, Key: defaultKey, IDTokenTTL: defaultClientTTL, AccessTokenTTL: defaultClientTTL,
	})
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(checkResourceRights(rq, settings), checkGrantTypes(rq), a.setFixedFields(rq, settings, c)); err != nil {
		return nil, err
	}
	setList(rq, "redirect_uris", &c.RedirectURIs)
	setList(rq, "assignments", &c.Assignments)
	engine.Set(rq.Fields, "id_token_ttl", &c.IDTokenTTL)
	engine.Set(rq.Fields, "access_token_ttl", &c.AccessTokenTTL)
	dependencies := []string{idtoken.KeyPrefix + c.Key, request.ResourcePrefix}
	for _, name := range c.Assignments {
		if !idtoken.Exists(settings, idtoken.AssignmentPrefix+name) {
			return nil, apierror.BadRequest("assignment %.256q does not exist: write it at %s first, or use %s",
				name, identityPath+"assignment/", idtoken.AllowAll)
		}
		dependencies = append(dependencies, idtoken.AssignmentPrefix+name)
	}
	k, err := loadKey(settings, c.Key)
	if k == nil {
		return nil, cmp.Or(err, apierror.BadRequest("key %.256q does not exist: write it at %s first",
			c.Key, identityPath+"key/"))
	}
	if err := cmp.Or(c.Validate(k), setSecret(rq, c)); err != nil {
		return nil, err
	}
	if !idtoken.Exists(settings, idtoken.KeyPrefix+c.Key) {
		return nil, storeDefaultKey(rq, settings, k)
	}
	if !rq.Auth.TargetExists {
		if rq.Fields.Text("client_id") != "" { // another client may take the ID meanwhile
			dependencies = append(dependencies, idtoken.ClientPrefix)
		}
		warnOfDefaultIssuer(rq, settings, c)
	}
	if !k.Allows(c.ID) {
		rq.Advise("Nobody can sign in until the allowed_client_ids of the key %s have the ID of this client", c.Key)
	}
	return nil, save(rq, settings, idtoken.ClientPrefix+rq.Fields.Text("name"), c, dependencies...)
}

// checkResourceRights refuses a caller that may not update each resource of the client. The redirect URIs
// and the assignments of the client decide where the consents of those resources go.
func checkResourceRights(rq *request.Context, settings setting.Table) error {
	for _, name := range resourcesOfClient(settings, rq.Fields.Text("name")) {
		update := acl.Request{Op: acl.Update, Path: resourcesPath + name}
		if !rq.Scope().TokenACL(&rq.Caller, 0).Allowed(update).Allowed {
			return apierror.New(http.StatusForbidden,
				"permission denied: the client belongs to a resource, so its change also needs update on "+update.Path)
		}
	}
	return nil
}

// checkGrantTypes refuses the values of OpenBao's fields that ask for another grant than the code.
func checkGrantTypes(rq *request.Context) error {
	withoutCode := rq.Fields.Has("authorization_code") && !rq.Fields.Boolean("authorization_code")
	if withoutCode || rq.Fields.Boolean("client_credentials") {
		return apierror.BadRequest("a client always has authorization_code and never client_credentials: "+
			"a program gets its own token with an AppRole at %s", request.OAuthTokenPath)
	}
	return nil
}

// setFixedFields sets the ID, the type and the key of a new client, and refuses to change them later.
func (a *api) setFixedFields(rq *request.Context, settings setting.Table, c *idtoken.Client) error {
	for _, f := range []struct {
		name  string
		value *string
	}{{"client_id", &c.ID}, {"client_type", (*string)(&c.Type)}, {"key", &c.Key}} {
		sent := cmp.Or(rq.Fields.Text(f.name), *f.value)
		if rq.Auth.TargetExists && sent != *f.value {
			return errFixedField(f.name)
		}
		*f.value = sent
	}
	if rq.Auth.TargetExists {
		return nil
	}
	clients, err := a.clients.Clients(settings)
	if err != nil {
		return err
	}
	if other := clients.ByID[c.ID]; other != nil {
		return apierror.BadRequest("the client %q already has this client_id", other.Name)
	}
	if c.Instance, err = randomHex(rq, instanceBytes); err != nil {
		return err
	}
	if c.ID == "" {
		c.ID, err = randomHex(rq, clientIDBytes)
	}
	return err
}

func errFixedField(name string) error {
	return apierror.BadRequest("%s modification is not allowed: create another client", name)
}

// setSecret gives a new confidential client its secret, and refuses to change it later.
func setSecret(rq *request.Context, c *idtoken.Client) error {
	sent := rq.Fields.Text("client_secret")
	switch {
	case c.IsPublic() && sent != "":
		return apierror.BadRequest("a public client has no client_secret")
	case c.IsPublic(), rq.Auth.TargetExists && sent == "":
		return nil
	case rq.Node.Keys == nil:
		return request.ErrNoKeys
	case rq.Auth.TargetExists:
		if same, err := c.HasSecret(rq.Node.Keys, sent); !same {
			return cmp.Or(err, errFixedField("client_secret"))
		}
		return nil
	}
	random, err := randomHex(rq, clientSecretBytes)
	if err != nil {
		return err
	}
	return c.SetSecret(rq.Node.Keys, cmp.Or(sent, clientSecretPrefix+random))
}

func randomHex(rq *request.Context, bytes int) (string, error) {
	random, b := tokencrypto.Random{Source: rq.Node.Rand}, make([]byte, bytes)
	random.Fill(b)
	return hex.EncodeToString(b), random.Err
}

// warnOfDefaultIssuer warns unless the client's issuer is configured, with TLS. Applications know a person
// by the issuer and the subject, so a new issuer separates everybody from her account.
func warnOfDefaultIssuer(rq *request.Context, settings setting.Table, c *idtoken.Client) {
	hasOwnIssuer := func(name string) bool {
		p, _ := idtoken.Load[idtoken.Provider](settings, idtoken.ProviderPrefix+name) // a read reports the error
		return p != nil && p.Issuer != "" && p.Allows(c.ID)
	}
	if slices.ContainsFunc(settings.Names(idtoken.ProviderPrefix), hasOwnIssuer) {
		return
	}
	issuer := loadTokenConfig(settings).Issuer
	warnOfUnencryptedIssuer(rq, issuer)
	if issuer == "" {
		rq.Warn("The issuer is the address of one node, and changes when that node leaves or a standby is promoted. "+
			"Set issuer in %sconfig before an application depends on it.", identityPath)
	}
}

func deleteClient(rq *request.Context) (*wire.Response, error) {
	settings, name := rq.Scope().Settings(), rq.Fields.Text("name")
	if resources := resourcesOfClient(settings, name); len(resources) > 0 {
		return nil, apierror.BadRequest("first remove the client from these resources, which stops its consents: %s",
			request.ListNames(resources))
	}
	return nil, rq.PutSetting(idtoken.ClientPrefix+name, nil, settings.Read(request.ResourcePrefix))
}
