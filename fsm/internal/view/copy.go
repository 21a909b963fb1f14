package view

import (
	"reflect"
	"slices"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/role"
)

// copyOf returns a value that shares nothing with v that another package could assign to. It copies what
// exported fields lead to, so a new field needs no code here.
func copyOf[T any](v T) T {
	detach(reflect.ValueOf(&v).Elem())
	return v
}

// copyOfFound is copyOf for the result of a lookup.
func copyOfFound[T any](v T, found bool) (T, bool) {
	if !found {
		return v, false
	}
	return copyOf(v), true
}

// detach replaces each pointer, slice and map in v with a copy.
func detach(v reflect.Value) {
	switch kind := v.Kind(); {
	case kind == reflect.Struct:
		for i := range v.NumField() {
			detach(v.Field(i))
		}
	case !v.CanSet() || v.IsZero():
	case kind == reflect.Pointer:
		v.Set(detached(v.Elem()).Addr())
	case kind == reflect.Slice:
		v.Set(reflect.AppendSlice(reflect.MakeSlice(v.Type(), 0, v.Len()), v))
		if v.Type().Elem().Kind() != reflect.Uint8 {
			for i := range v.Len() {
				detach(v.Index(i))
			}
		}
	case kind == reflect.Map:
		own := reflect.MakeMapWithSize(v.Type(), v.Len())
		for entries := v.MapRange(); entries.Next(); {
			own.SetMapIndex(entries.Key(), detached(entries.Value()))
		}
		v.Set(own)
	}
}

func detached(v reflect.Value) reflect.Value {
	own := reflect.New(v.Type()).Elem()
	own.Set(v)
	detach(own)
	return own
}

// copyOfPolicy is copyOf, but faster for the rules, of which a policy may have thousands.
func copyOfPolicy(p policy.Policy) policy.Policy {
	p.Rules = slices.Clone(p.Rules)
	for i := range p.Rules {
		if r := &p.Rules[i]; r.AllowedParameters != nil || r.DeniedParameters != nil || r.RequiredParameters != nil {
			*r = copyOf(*r)
		}
	}
	if p.Templates != nil {
		p.Templates = copyOf(p.Templates)
	}
	return p
}

// copyOfRole is copyOf, but allocates only for the lists that a role has. Each creation with a role reads it.
func copyOfRole(r role.Role) role.Role {
	for _, list := range [...]*[]string{
		&r.AllowedPolicies, &r.DisallowedPolicies, &r.AllowedPoliciesGlob, &r.DisallowedPoliciesGlob,
		&r.AllowedEntityAliases, &r.TokenBoundCIDRs, &r.BoundCIDRs,
	} {
		*list = slices.Clone(*list)
	}
	return r
}

// copyOfFlat is copyOf for a pointer to a value without references. It does not allocate for nil.
func copyOfFlat[T any](p *T) *T {
	if p == nil {
		return nil
	}
	return new(*p)
}

func copyOfStatus(s core.TokenStatus) core.TokenStatus {
	s.Rotation, s.Plan = copyOfFlat(s.Rotation), copyOfFlat(s.Plan)
	return s
}
