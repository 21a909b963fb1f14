package awsiam

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
)

// login has STS name the caller, and only then looks at the role.
func (m *method) login(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	if err := refuseEC2(rq.Values, ec2LoginFields); err != nil {
		return nil, err
	}
	who, err := m.authenticate(ctx, rq)
	if err != nil {
		return nil, err
	}
	name := cmp.Or(roleName(rq), strings.ToLower(who.name))
	r, err := m.admittingRole(ctx, rq, name, who)
	switch {
	case err != nil:
		return nil, err
	case r == nil:
		return nil, engine.Invalid("IAM Principal %q does not belong to the role, or the role does not exist", who.arn)
	case !engine.AddressAllowed(r.BoundCIDRs, rq.Client.Address):
		return nil, engine.ErrForbidden
	}
	identity, err := loadIdentity(rq)
	if err != nil {
		return nil, err
	}
	l := &engine.Login{
		TokenParams: r.TokenParams, Alias: identity.aliasOf(who, r), AliasData: identity.metadataOf(who),
		DisplayName: strings.TrimSuffix(who.name+"/"+who.session, "/"), Data: renewalData(name, who),
	}
	l.Metadata = maps.Clone(l.AliasData)
	l.Metadata["role_id"] = r.ID
	return &engine.Response{Login: l}, nil
}

// ResolveRole implements engine.RoleResolver. Only STS knows the role of a login that names none.
func (*method) ResolveRole(rq *engine.Request) string { return roleName(rq) }

// authenticate sends the client's request to STS.
func (m *method) authenticate(ctx context.Context, rq *engine.Request) (*caller, error) {
	c, err := loadClient(rq)
	if err != nil {
		return nil, err
	}
	signed, err := parseSignedRequest(rq.Values, c)
	if err != nil {
		return nil, err
	}
	base, err := c.stsFor(ctx, signed)
	if err != nil {
		return nil, err
	}
	body, err := m.send(ctx, endpointKey{rq.Outside, "STS", base}, signed, c.MaxRetries)
	if err != nil {
		return nil, err
	}
	return parseCaller(body)
}

// admittingRole returns the named role, or nil if it does not exist or does not admit the caller.
func (m *method) admittingRole(ctx context.Context, rq *engine.Request, name string, who *caller) (*role, error) {
	r, err := loadRole(rq, name)
	if r == nil {
		return nil, err
	}
	if ok, err := m.admits(ctx, rq, &r.binding, who); !ok {
		return nil, err
	}
	return r, nil
}

// renewalData returns the engine.Login.Data "ROLE UNIQUE_ID CANONICAL_ARN [FULL_ARN]". No part has a space.
func renewalData(role string, who *caller) string {
	return strings.TrimSpace(strings.Join([]string{role, who.uniqueID, who.canonicalARN(), who.fullARN}, " "))
}

// Renew implements engine.Method. The role must still admit the caller. IAM is asked only if that takes a
// wildcard, and the login has needed none.
func (m *method) Renew(ctx context.Context, rq *engine.Request, rec *token.Record) (engine.RenewalTTLs, error) {
	var parts [4]string
	copy(parts[:], strings.Fields(rec.Login.Data))
	p, err := parseARN(parts[2])
	if err != nil {
		return engine.RenewalTTLs{}, fmt.Errorf("reading the login of a token: %w", err)
	}
	r, err := m.admittingRole(ctx, rq, parts[0], &caller{principal: p, uniqueID: parts[1], fullARN: parts[3]})
	if r == nil {
		return engine.RenewalTTLs{}, cmp.Or(err,
			engine.Invalid("role %q does not exist, or is no longer bound to ARN %q", parts[0], parts[2]))
	}
	return r.RenewalTTLs(), nil
}

// StoredTTLs returns the TTLs that a renewal would have, without asking another system.
func (*method) StoredTTLs(_ context.Context, rq *engine.Request, rec *token.Record) (engine.RenewalTTLs, error) {
	r, err := loadRole(rq, rec.Login.Role())
	if r == nil {
		return engine.RenewalTTLs{}, cmp.Or(err, engine.Invalid("role %q does not exist", rec.Login.Role()))
	}
	return r.RenewalTTLs(), nil
}
