package oauthapi

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/idtoken"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/setting"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
	"github.com/tokengrove/grove/httpapi/wire"
)

var selectorFeature = request.Feature{Name: "template: aliases and groups", Plural: true, Since: fsm.TemplatesVersion}

// defaultTTL is short, because an offline verifier does not see a revocation.
const defaultTTL = 5 * time.Minute

// selectorsOfToken starts the warnings about a role for which HasSelectorsOfToken holds.
const selectorsOfToken = "In this role, identity.entity.id, name and metadata are the accessor, " +
	"display name and metadata of the token"

func roleRoutes() []request.Route {
	fields := engine.Fields{
		"key": engine.Text, "template": engine.Text, "client_id": engine.Text, "ttl": engine.Seconds,
	}
	return collection(idtoken.RolePrefix, request.Ops{
		acl.Read: request.Read(readRole), acl.Update: request.Write(fields, writeRole),
		acl.Delete: request.Write(nil, deleteRole),
	})
}

func readRole(rq *request.Context) (*wire.Response, error) {
	r, err := idtoken.Load[idtoken.Role](rq.Scope().Settings(), idtoken.RolePrefix+rq.Fields.Text("name"))
	if r == nil {
		return nil, cmp.Or[error](err, apierror.ErrNotFound)
	}
	if r.HasSelectorsOfToken() && subjectKind(rq) == entitySubject && !rq.Node.Enforces(fsm.SwitchLoginProof) {
		rq.Warn("%s: write the template again to make them describe the entity", selectorsOfToken)
	}
	return identityData(map[string]any{
		"key": r.Key, "template": r.Template, "client_id": r.ClientID, "ttl": wire.Seconds(r.TTL),
	}), nil
}

// writeRole creates a role or changes the given fields.
func writeRole(rq *request.Context) (*wire.Response, error) {
	settings, random := rq.Scope().Settings(), tokencrypto.Random{Source: rq.Node.Rand}
	r, err := loadForWrite(rq, settings, idtoken.RolePrefix, &idtoken.Role{
		TTL: defaultTTL, ClientID: random.UUID(),
	})
	if err = cmp.Or(err, random.Err); err != nil {
		return nil, err
	}
	engine.Set(rq.Fields, "key", &r.Key)
	engine.Set(rq.Fields, "ttl", &r.TTL)
	engine.Set(rq.Fields, "template", &r.Template)
	r.ClientID = cmp.Or(rq.Fields.Text("client_id"), r.ClientID)
	r.Template = decodeTemplate(r.Template)
	if err := chooseSelectors(rq, r); err != nil {
		return nil, err
	}
	if r.Key == "" {
		return nil, apierror.BadRequest("the key parameter is required")
	}
	k, err := loadKey(settings, r.Key)
	if k == nil {
		return nil, cmp.Or(err, apierror.BadRequest("cannot find key %q", r.Key))
	}
	if k.ClientsOnly {
		return nil, openDefaultKey(rq, settings, k, r)
	}
	if err := r.Validate(k); err != nil {
		return nil, err
	}
	return nil, save(rq, settings, idtoken.RolePrefix+rq.Fields.Text("name"), r, idtoken.KeyPrefix+r.Key)
}

// decodeTemplate returns the JSON of a template, which clients may send in base64.
func decodeTemplate(template string) string {
	if decoded, err := base64.StdEncoding.DecodeString(template); err == nil {
		return string(decoded)
	}
	return template
}

// chooseSelectors fixes the meaning of the selectors in a template that is being written. It
// follows the switch and the subject, so that no claim changes when a script writes the same role after
// an upgrade.
func chooseSelectors(rq *request.Context, r *idtoken.Role) error {
	if !rq.Fields.Has("template") {
		return nil
	}
	if r.NeedsEntities() && selectorFeature.Missing(rq.Node) {
		return selectorFeature.Refusal()
	}
	r.EntitySelectors = r.EntitySelectors || subjectKind(rq) == entitySubject || rq.Node.Enforces(fsm.SwitchLoginProof)
	if r.HasSelectorsOfToken() {
		rq.Advise("%s. To make them describe the entity, turn on the switch %s", selectorsOfToken, fsm.SwitchLoginProof)
	}
	return nil
}

func deleteRole(rq *request.Context) (*wire.Response, error) {
	return nil, rq.PutSetting(idtoken.RolePrefix+rq.Fields.Text("name"), nil)
}

// rolesOfKey lists the roles that use a key and whose tokens live longer than ttl.
func rolesOfKey(settings setting.Table, key string, ttl time.Duration) (string, error) {
	var names []string
	quoted := []byte(`"` + key + `"`) // JSON escapes no character of a validName
	for name, value := range settings.Below(idtoken.RolePrefix) {
		if !bytes.Contains(value, quoted) {
			continue
		}
		r, err := idtoken.Load[idtoken.Role](settings, idtoken.RolePrefix+name)
		if err != nil {
			return "", err
		}
		if r.Key == key && r.TTL > ttl {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", "), nil
}
