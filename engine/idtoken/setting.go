package idtoken

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/setting"
)

// Prefixes of the settings.
const (
	KeyPrefix        = setting.SigningKeyPrefix
	RolePrefix       = "oidc/role/"
	ProviderPrefix   = "oidc/provider/"
	ClientPrefix     = "oidc/client/"
	ScopePrefix      = "oidc/scope/"
	AssignmentPrefix = "oidc/assignment/"
)

// The names of the settings that exist from the start, as in Vault.
const (
	DefaultProvider = "default"
	AllowAll        = "allow_all" // an assignment
)

// builtIn has the values of those settings until others are stored.
var builtIn = map[string]string{
	ProviderPrefix + DefaultProvider: `{"allowed_client_ids": ["*"]}`,
	AssignmentPrefix + AllowAll:      `{"entity_ids": ["*"], "group_ids": ["*"]}`,
}

// Exists reports whether Load finds a setting.
func Exists(settings setting.Table, key string) bool {
	value, _ := settings.Get(key)
	return value != nil || builtIn[key] != ""
}

// Names returns the sorted names of the settings below prefix.
func Names(settings setting.Table, prefix string) []string {
	names := settings.Names(prefix)
	for key := range builtIn { // order: sorted below
		if name, below := strings.CutPrefix(key, prefix); below {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Load decodes a setting. It returns nil if there is none.
func Load[T any](settings setting.Table, key string) (v *T, err error) {
	value, _ := settings.Get(key)
	if value == nil {
		value = []byte(builtIn[key])
	}
	if len(value) == 0 {
		return nil, nil
	}
	if err := json.Unmarshal(value, &v); err != nil {
		return nil, fmt.Errorf("decoding %s: %w", key, err)
	}
	return v, nil
}
