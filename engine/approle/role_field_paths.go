package approle

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
)

// fieldPath is a path below a role that reads, writes or resets a single setting. A DELETE sets the
// first of its fields to the value of reset.
type fieldPath struct {
	name   string
	fields []string
	reset  any // nil if the path does not support DELETE
}

var fieldPaths = []fieldPath{
	{"role-id", []string{"role_id"}, nil},
	{"local-secret-ids", []string{"local_secret_ids"}, nil},
	{"bind-secret-id", []string{"bind_secret_id"}, true},
	{"secret-id-bound-cidrs", []string{"secret_id_bound_cidrs"}, []string{}},
	{"bound-cidr-list", []string{"bound_cidr_list"}, []string{}},
	{"secret-id-num-uses", []string{"secret_id_num_uses"}, int64(0)},
	{"secret-id-ttl", []string{"secret_id_ttl"}, time.Duration(0)},
	{"policies", []string{"policies", "token_policies"}, []string{}},
	{"period", []string{"token_period", "period"}, time.Duration(0)},
	{"token-num-uses", []string{"token_num_uses"}, int64(0)},
	{"token-ttl", []string{"token_ttl"}, time.Duration(0)},
	{"token-max-ttl", []string{"token_max_ttl"}, time.Duration(0)},
	{"token-bound-cidrs", []string{"token_bound_cidrs"}, []string{}},
}

func (s fieldPath) ops() ops {
	out := ops{engine.Read: s.read}
	if s.name != "local-secret-ids" {
		out[engine.Write] = s.write
	}
	if s.reset != nil {
		out[engine.Delete] = s.delete
	}
	return out
}

func (s fieldPath) read(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	r, err := loadRole(rq.Storage, roleName(rq))
	if r == nil {
		return nil, cmp.Or(err, engine.ErrNotFound)
	}
	all, data := r.show(), map[string]any{}
	// On these paths an empty CIDR list is rendered as null.
	all["role_id"], all["bound_cidr_list"], all["token_bound_cidrs"] = r.writtenID(), r.SecretCIDRs, r.BoundCIDRs
	for _, name := range s.fields {
		if v, ok := all[name]; ok {
			data[name] = v
		}
	}
	rs := &engine.Response{Data: data}
	if s.name == "bound-cidr-list" {
		rs.Warnings = []string{
			`The "bound_cidr_list" field is deprecated and will be removed. ` +
				`Please use "secret_id_bound_cidrs" instead.`,
		}
	}
	return rs, nil
}

func (s fieldPath) write(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	r, err := loadRole(rq.Storage, roleName(rq))
	if r == nil {
		return nil, cmp.Or(err, engine.Missing("unsupported path: role %q does not exist", roleName(rq)))
	}
	if !slices.ContainsFunc(s.fields, rq.Has) {
		if strings.Contains(s.name, "cidr") {
			return nil, nil // Vault accepts an empty write on the CIDR paths
		}
		return nil, engine.Invalid("missing %s", s.fields[len(s.fields)-1])
	}
	if err := s.apply(rq, r); err != nil {
		return nil, err
	}
	return nil, r.save(rq)
}

// apply validates the request's value and sets it in r.
func (s fieldPath) apply(rq *engine.Request, r *role) error {
	if rq.Has("role_id") {
		id := rq.Text("role_id")
		if strings.TrimSpace(id) == "" {
			return engine.Invalid("missing role_id")
		}
		if err := r.setRoleID(rq, id); err != nil {
			return err
		}
	}
	v := maps.Clone(rq.Values)
	if err := s.applyPathRules(v, r); err != nil {
		return err
	}
	if err := r.applyFields(v, rq.Mount.MaxTTL); err != nil {
		return err
	}
	if s.name == "period" && r.Period > rq.Mount.MaxTTL {
		return periodTooLongError(r.Period, rq.Mount.MaxTTL)
	}
	return nil
}

// applyPathRules applies the rules that hold on a field's own path but not on the role's path.
// Policies are normalized, conflicting TTLs have different error texts, and a CIDR list for secret
// IDs can only be cleared with DELETE.
func (s fieldPath) applyPathRules(v engine.Values, r *role) error {
	switch s.name {
	case "token-ttl":
		if r.MaxTTL > 0 && v.Seconds("token_ttl") > r.MaxTTL {
			return engine.Invalid("token_ttl should not be greater than token_max_ttl")
		}
	case "token-max-ttl":
		if maxTTL := v.Seconds("token_max_ttl"); maxTTL > 0 && r.TTL > maxTTL {
			return engine.Invalid("token_max_ttl should be greater than or equal to token_ttl")
		}
	case "policies":
		if v.Has("token_policies") {
			v["token_policies"] = engine.ParsePolicies(v.Strings("token_policies"))
		}
	case "secret-id-bound-cidrs", "bound-cidr-list":
		if len(v.Strings(s.fields[0])) == 0 {
			return engine.Invalid("missing bound_cidr_list")
		}
	}
	return nil
}

// delete resets the setting to its default. It also succeeds if the role does not exist.
func (s fieldPath) delete(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	r, err := loadRole(rq.Storage, roleName(rq))
	if err != nil || r == nil {
		return nil, err
	}
	if err := r.applyFields(engine.Values{s.fields[0]: s.reset}, rq.Mount.MaxTTL); err != nil {
		return nil, err
	}
	return nil, r.save(rq)
}
