package main

import (
	"context"
	"errors"

	"github.com/openbao/openbao/sdk/v2/framework"
	"github.com/openbao/openbao/sdk/v2/helper/policyutil"
	"github.com/openbao/openbao/sdk/v2/helper/tokenutil"
	"github.com/openbao/openbao/sdk/v2/logical"
)

type account struct {
	tokenutil.TokenParams
	Password string
	Groups   []string
}

func newLoginMethod(ctx context.Context, conf *logical.BackendConfig) (logical.Backend, error) {
	b := newBackend(logical.TypeCredential, conf)
	user := textFields("name", "password")
	user["policies"] = &framework.FieldSchema{Type: framework.TypeCommaStringSlice}
	user["groups"] = &framework.FieldSchema{Type: framework.TypeCommaStringSlice}
	tokenutil.AddTokenFields(user)
	name := framework.GenericNameRegex("name")
	b.Paths = append(b.Paths,
		path("users/"+name, user, handlers{logical.UpdateOperation: writeAccount, logical.DeleteOperation: deleteData}),
		path("login/"+name, textFields("name", "password", "fault"), handlers{
			logical.UpdateOperation: logIn, logical.AliasLookaheadOperation: b.lookAhead,
		}),
	)
	b.PathsSpecial.Unauthenticated = append(b.PathsSpecial.Unauthenticated, "login/+")
	b.AuthRenew = renewToken
	b.addTickets()
	return b, b.Setup(ctx, conf)
}

func writeAccount(ctx context.Context, rq *logical.Request, d *framework.FieldData) (*logical.Response, error) {
	a := account{Password: text(d, "password"), Groups: d.Get("groups").([]string)}
	if err := a.ParseTokenFields(rq, d); err != nil {
		return logical.ErrorResponse(err.Error()), nil
	}
	a.TokenPolicies = append(a.TokenPolicies, d.Get("policies").([]string)...)
	return nil, save(ctx, rq, rq.Path, a)
}

func (b *backend) lookAhead(_ context.Context, _ *logical.Request, d *framework.FieldData) (*logical.Response, error) {
	b.lookaheads.Add(1)
	return &logical.Response{Auth: &logical.Auth{Alias: &logical.Alias{Name: text(d, "name")}}}, nil
}

func authenticate(ctx context.Context, rq *logical.Request, name, password string) (*account, error) {
	a, err := load[account](ctx, rq, "users/"+name)
	if err == nil && (a == nil || a.Password != password) {
		err = logical.ErrInvalidCredentials
	}
	return a, err
}

func logIn(ctx context.Context, rq *logical.Request, d *framework.FieldData) (*logical.Response, error) {
	name, password := text(d, "name"), text(d, "password")
	a, err := authenticate(ctx, rq, name, password)
	if errors.Is(err, logical.ErrInvalidCredentials) {
		return logical.ErrorResponse("invalid username or password"), err
	}
	if err == nil {
		err = strike(ctx, rq, d)
	}
	if err != nil {
		return nil, err
	}
	auth := &logical.Auth{
		DisplayName: name, Alias: &logical.Alias{Name: name}, Metadata: map[string]string{"username": name},
		InternalData: object{"password": password, "address": rq.Connection.RemoteAddr},
	}
	for _, group := range a.Groups {
		auth.GroupAliases = append(auth.GroupAliases, &logical.Alias{Name: group})
	}
	if err := a.PopulateTokenAuth(auth, rq); err != nil {
		return nil, err
	}
	auth.Renewable = name != "fixed"
	return &logical.Response{Auth: auth}, nil
}

func renewToken(ctx context.Context, rq *logical.Request, _ *framework.FieldData) (*logical.Response, error) {
	if rq.Auth.InternalData["ticket"] != nil {
		return renewTicket(ctx, rq)
	}
	password, _ := rq.Auth.InternalData["password"].(string)
	a, err := authenticate(ctx, rq, rq.Auth.Metadata["username"], password)
	if err != nil {
		return nil, err
	}
	if rq.Auth.InternalData["address"] != rq.Connection.RemoteAddr {
		return logical.ErrorResponse("the client is not the one that has logged in"), nil
	}
	if !policyutil.EquivalentPolicies(a.TokenPolicies, rq.Auth.TokenPolicies) {
		return nil, errors.New("the policies have changed")
	}
	rq.Auth.TTL, rq.Auth.MaxTTL, rq.Auth.Period = a.TokenTTL, a.TokenMaxTTL, a.TokenPeriod
	return &logical.Response{Auth: rq.Auth}, nil
}
