package awsiam

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

const (
	rolePrefix = "role/"
	authType   = "iam"
)

var roleID = lazyregexp.New(`^[0-9a-f-]{36}$`)

// role is the stored form of a role.
type role struct {
	engine.TokenParams
	binding
	Deprecated engine.DeprecatedParams `json:"old,omitzero"`
	ID         string                  `json:"role_id"`
}

func roleName(rq *engine.Request) string { return strings.ToLower(rq.Text("role")) }

// loadRole returns the role with a name in lower case, or nil if it does not exist.
func loadRole(rq *engine.Request, name string) (*role, error) {
	return engine.LoadOrNil(rq.Storage, rolePrefix+name, new(role))
}

func readRole(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	r, err := loadRole(rq, roleName(rq))
	if r == nil {
		return nil, cmp.Or(err, engine.ErrNotFound)
	}
	data := map[string]any{
		"auth_type": authType, "role_id": r.ID, "bound_iam_principal_arn": r.ARNs,
		"bound_iam_principal_id": engine.OrEmpty(r.IDs), "resolve_aws_unique_ids": r.Resolves,
	}
	showEC2(data)
	r.Show(data)
	r.Deprecated.Show(data)
	return &engine.Response{Data: data}, nil
}

// writeRole creates a role, or changes the fields that were sent. As in Vault, each write of the ARNs resolves
// them again, which is the way to admit a principal that was created anew.
func (m *method) writeRole(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	r, err := updatedRole(rq)
	if err != nil {
		return nil, err
	}
	if r.Resolves && (len(r.IDs) == 0 || rq.Has("bound_iam_principal_arn")) {
		if err := m.resolveIDs(ctx, rq, &r.binding); err != nil {
			return nil, err
		}
	}
	return r.save(rq)
}

// importRole is writeRole with the IDs that the role has at another server. It needs sudo, because the ID of
// a role selects an entity, and nothing shows that a unique ID belongs to its ARN.
func importRole(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	r, err := updatedRole(rq)
	if err != nil {
		return nil, err
	}
	if r.ID = rq.Text("role_id"); !roleID.MatchString(r.ID) {
		return nil, engine.Invalid("role_id: want the UUID that the role has at the other server")
	}
	if err := r.importIDs(rq.Strings("bound_iam_principal_id")); err != nil {
		return nil, err
	}
	return r.save(rq)
}

// updatedRole returns the stored role or a new one, with the fields of the request. Its unique IDs may be stale.
func updatedRole(rq *engine.Request) (*role, error) {
	if kind := cmp.Or(rq.Text("auth_type"), authType); kind != authType {
		return nil, engine.Invalid("auth_type %.40q is not supported, because %s", kind, usePlugin)
	}
	r, err := loadRole(rq, roleName(rq))
	if err := cmp.Or(err, refuseEC2(rq.Values, ec2RoleFields)); err != nil {
		return nil, err
	}
	if r == nil {
		var b [16]byte
		if _, err := io.ReadFull(rq.Rand, b[:]); err != nil {
			return nil, err
		}
		r = &role{ID: fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])}
		r.Resolves = !rq.Has("resolve_aws_unique_ids")
	}
	return r, cmp.Or(r.updateBinding(rq.Values), r.updateTokens(rq))
}

func (r *role) save(rq *engine.Request) (*engine.Response, error) {
	client, err := loadClient(rq)
	if err != nil {
		return nil, err
	}
	rs := &engine.Response{Advice: r.advice()}
	if client.ServerID == "" {
		rs.Advice = append(rs.Advice, "config/client has no iam_server_id_header_value, so another server that "+
			"receives a client's AWS login can use it here: set one, and let the clients send it")
	}
	if r.MaxTTL > rq.Mount.MaxTTL {
		rs.Warnings = []string{"token_max_ttl is greater than the mount's maximum TTL, which limits the tokens instead"}
	}
	return rs, rq.Storage.Save(rolePrefix+roleName(rq), r)
}

func (r *role) updateTokens(rq *engine.Request) error {
	if err := cmp.Or(r.Update(rq.Values), r.Deprecated.Update(rq.Values, &r.TokenParams),
		r.CheckTTLs("ttl should be shorter than max ttl")); err != nil {
		return err
	}
	if r.Period > rq.Mount.MaxTTL {
		return engine.Invalid("period of %q is greater than the backend's maximum lease TTL of %q",
			r.Period, rq.Mount.MaxTTL)
	}
	return nil
}
