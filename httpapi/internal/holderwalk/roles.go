package holderwalk

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/storage"
)

// ChoicesOf returns the shortest and the usual list with a policy that a token of a role can have. It
// returns nil if the role does not give the policy.
func ChoicesOf(r *role.Role, name string) [][]string {
	matches := func(globs []string) bool {
		return slices.ContainsFunc(globs, func(glob string) bool { return engine.Glob(glob, name) })
	}
	switch alone := []string{name}; {
	case slices.Contains(r.DisallowedPolicies, name) || matches(r.DisallowedPoliciesGlob):
	case slices.Contains(r.AllowedPolicies, name):
		return [][]string{alone, r.AllowedPolicies}
	case matches(r.AllowedPoliciesGlob):
		return [][]string{alone}
	case name == policy.Default && !r.TokenNoDefaultPolicy:
		return [][]string{alone, slices.Concat(alone, r.AllowedPolicies)}
	}
	return nil
}

// Entry is a stored role, user or group of a login method, or its configuration.
type Entry struct {
	Mount *mount.Mount
	Key   string // in the storage of the mount

	value     []byte
	restricts bool // the entry maps a name to policies, and has no parameters of tokens
}

// userPrefix starts the keys of the users of userpass.
const userPrefix = "user/"

// AccountOf returns the user of a userpass mount that logs in under an alias, with its path. It returns
// nil if there is none. Other methods do not tell by the alias which role a login takes.
func AccountOf(mt *mount.Mount, stored storage.Store, alias string) (account *Entry, path string) {
	value := stored.Find(userPrefix + alias).Value
	if mt.Type != "userpass" || value == nil {
		return nil, ""
	}
	return &Entry{Mount: mt, Key: userPrefix + alias, value: value}, mt.Path + "users/" + alias
}

// Alias returns the alias of all logins with the entry, or "" if they can have different ones.
func (e *Entry) Alias() string {
	var approle struct {
		ID string `json:"role_id"`
	}
	switch {
	case e.Mount.Type == "userpass":
		return strings.TrimPrefix(e.Key, userPrefix)
	case e.Mount.Type == "approle" && json.Unmarshal(e.value, &approle) == nil:
		return approle.ID
	}
	return ""
}

// Policies returns the policies that the entry lists.
func (e *Entry) Policies() []string { return engine.AssignedPolicies(e.value) }

// MayName is false if the entry does not list a policy. It costs much less than Policies.
func (e *Entry) MayName(name string) bool {
	quoted, _ := json.Marshal(name) // a text cannot fail
	return bytes.Contains(bytes.ToLower(e.value), quoted[1:len(quoted)-1])
}

// AddsDefault reports whether a login with the entry adds the policy default.
func (e *Entry) AddsDefault() bool {
	var params engine.TokenParams
	return !e.restricts && json.Unmarshal(e.value, &params) == nil && !params.NoDefault
}

// storedObject returns the kind of object that a login method stores under a prefix.
func storedObject(m engine.Method, prefix string) storage.Object {
	for _, o := range engine.LayoutOf(m).Objects {
		if o.Prefix == prefix {
			return o
		}
	}
	return storage.Object{Prefix: prefix}
}
