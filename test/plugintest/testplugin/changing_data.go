package main

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"strings"

	"github.com/openbao/openbao/sdk/v2/framework"
	"github.com/openbao/openbao/sdk/v2/logical"

	"github.com/tokengrove/grove/test/plugintest/outside"
)

// addKeys adds a secret that only the data of its last answer names.
func (b *backend) addKeys() {
	f := fields{"raw": {Type: framework.TypeBool}, "last": {Type: framework.TypeBool}}
	for _, name := range []string{"size", "internal_size", "renewed_size"} {
		f[name] = &framework.FieldSchema{Type: framework.TypeInt}
	}
	b.Paths = append(b.Paths, path("keys", f, readOrWrite(b.issueKey)))
	b.Secrets = append(b.Secrets, &framework.Secret{Type: "key", Renew: b.renewKey, Revoke: b.revokeKey})
}

func padding(d *framework.FieldData, name string) string {
	return strings.Repeat("x", d.Get(name).(int))
}

// newKey makes a user, and names it in both parts of an answer.
func (b *backend) newKey(ctx context.Context, rq *logical.Request, data, internal object) (*logical.Response, error) {
	system, err := b.login(ctx, rq)
	if err != nil {
		return nil, err
	}
	name := rand.Text()
	data["key"], internal["key"] = name, name
	return b.Secret("key").Response(data, internal), system.PutUser(name, outside.User{})
}

func (b *backend) issueKey(ctx context.Context, rq *logical.Request, d *framework.FieldData) (*logical.Response, error) {
	data := object{"padding": padding(d, "size")}
	if d.Get("raw").(bool) {
		data[logical.HTTPStatusCode] = 204
	}
	return b.newKey(ctx, rq, data, object{
		"padding": padding(d, "internal_size"), "renewed_size": d.Get("renewed_size"), "last": d.Get("last"),
	})
}

func (b *backend) renewKey(ctx context.Context, rq *logical.Request, d *framework.FieldData) (*logical.Response, error) {
	if _, err := b.revokeKey(ctx, rq, d); err != nil {
		return nil, err
	}
	terms := &framework.FieldData{Raw: rq.Secret.InternalData, Schema: fields{"renewed_size": {Type: framework.TypeInt}}}
	data := object{"padding": padding(terms, "renewed_size"), "previous_ttl": rq.Secret.TTL.Seconds()}
	rs, err := b.newKey(ctx, rq, data, maps.Clone(rq.Secret.InternalData))
	if err != nil {
		return nil, err
	}
	rs.Secret.Renewable = rq.Secret.InternalData["last"] != true
	rs.AddWarning("the key was replaced")
	return rs, nil
}

func (b *backend) revokeKey(ctx context.Context, rq *logical.Request, _ *framework.FieldData) (*logical.Response, error) {
	name := rq.Data["key"].(string) // the panic ends the process, as in other plugins
	if name != rq.Secret.InternalData["key"] {
		return nil, errors.New("the data and the internal data name different keys")
	}
	system, err := b.login(ctx, rq)
	if err != nil {
		return nil, err
	}
	return nil, system.DeleteUser(name)
}

// addTickets adds a login whose renewals need the ticket of the previous one.
func (b *backend) addTickets() {
	p := path("public/ticket", fields{"size": {Type: framework.TypeInt}}, handlers{logical.CreateOperation: logInWithTicket})
	p.ExistenceCheck = func(context.Context, *logical.Request, *framework.FieldData) (bool, error) { return false, nil }
	b.Paths = append(b.Paths, p)
}

func logInWithTicket(ctx context.Context, rq *logical.Request, d *framework.FieldData) (*logical.Response, error) {
	ticket := rand.Text()
	return &logical.Response{Data: object{"greeting": "hello"}, Auth: &logical.Auth{
		LeaseOptions: logical.LeaseOptions{Renewable: true}, Policies: []string{"reader"},
		Metadata:     map[string]string{"step": "login"},
		InternalData: object{"ticket": ticket, "padding": padding(d, "size")},
		Alias: &logical.Alias{
			Name: "holder", Metadata: map[string]string{"site": "north"}, CustomMetadata: map[string]string{"team": "blue"},
		},
	}}, save(ctx, rq, "data/ticket", object{"ticket": ticket})
}

// renewTicket also tries to widen the token. It leaves what it has seen in data/ticket.
func renewTicket(ctx context.Context, rq *logical.Request) (*logical.Response, error) {
	auth := rq.Auth
	if valid, err := load[object](ctx, rq, "data/ticket"); err != nil || (*valid)["ticket"] != auth.InternalData["ticket"] {
		return logical.ErrorResponse("the ticket is outdated"), err
	}
	seen := object{
		"ticket": rand.Text(), "step": auth.Metadata["step"], "policies": auth.Policies,
		"ttl": auth.TTL.Seconds(), "increment": auth.Increment.Seconds(),
	}
	auth.InternalData["ticket"], auth.Metadata["step"] = seen["ticket"], "renewal"
	auth.Policies, auth.TokenPolicies = []string{"admin"}, []string{"admin"}
	return &logical.Response{Auth: auth}, save(ctx, rq, "data/ticket", seen)
}
