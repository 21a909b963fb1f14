package sysapi

import (
	"encoding/base64"
	"net/http"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/password"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var passwordPolicyFields = engine.Fields{"policy": engine.Text}

// errNoPasswordPolicy has Vault's text.
var errNoPasswordPolicy = apierror.New(http.StatusNotFound, apierror.Multi("policy does not exist"))

func listPasswordPolicies(rq *request.Context) (*wire.Response, error) {
	return wire.List(rq.Scope().PasswordPolicies().Names(), "system")
}

func readPasswordPolicy(rq *request.Context, p *password.Policy) (*wire.Response, error) {
	return wire.System(map[string]any{"policy": p.Text}), nil
}

func generatePassword(rq *request.Context, p *password.Policy) (*wire.Response, error) {
	text, err := p.Generate(rq.Node.Rand)
	if err != nil {
		return nil, err
	}
	return wire.System(map[string]any{"password": text}), nil
}

// namedPasswordPolicy is the policy that the path names.
func namedPasswordPolicy(rq *request.Context) (*password.Policy, error) {
	p, err := rq.Scope().PasswordPolicies().Load(rq.Fields.Text("name"))
	if err == nil && p == nil {
		err = errNoPasswordPolicy
	}
	return p, err
}

// writePasswordPolicy accepts the policy as plain text or base64.
func writePasswordPolicy(rq *request.Context) (*wire.Response, error) {
	text := rq.Fields.Text("policy")
	if text == "" {
		return nil, apierror.New(http.StatusBadRequest, apierror.Multi("missing policy"))
	}
	if b, err := base64.StdEncoding.DecodeString(text); err == nil {
		text = string(b)
	}
	p, err := password.ParseDraft(text)
	if err != nil {
		return nil, apierror.New(http.StatusBadRequest, apierror.Multi("invalid password policy: "+err.Error()))
	}
	return nil, changePasswordPolicies(rq, fsm.Write{
		Kind: fsm.WritePut, Key: password.Key(rq.Fields.Text("name")), Value: []byte(p.Text),
	})
}

func deletePasswordPolicy(rq *request.Context) (*wire.Response, error) {
	return nil, changePasswordPolicies(rq, fsm.Write{Kind: fsm.WriteDelete, Key: password.Key(rq.Fields.Text("name"))})
}

func changePasswordPolicies(rq *request.Context, w fsm.Write) error {
	mt := rq.Scope().MountOf(password.Mount)
	return rq.Commit(&fsm.Transact{
		Caller: rq.CommandCaller(), Mount: mt.Path, UUID: mt.UUID, Writes: []fsm.Write{w},
	})
}
