package sshca

import (
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
)

// maxPermissionBytes bounds the critical options of a certificate, and its extensions.
const maxPermissionBytes = 8 << 10

// checkPermissions checks the critical options or the extensions in a field.
func checkPermissions(field string, permissions map[string]string) error {
	size := 0
	for name, value := range permissions { // order: any of the errors will do
		if name == "" || hasControl(name) || strings.Contains(value, "\x00") {
			return engine.Invalid("%s has an empty name, a control character in a name, or a zero byte", field)
		}
		size += len(name) + len(value) + 12 // with the length prefixes of the encoding
	}
	if size > maxPermissionBytes {
		return engine.Invalid("%s may have at most %d bytes", field, maxPermissionBytes)
	}
	return nil
}

// criticalOptions returns the role's options together with the caller's. Each option restricts a
// certificate, so the caller cannot drop one of the role, and may change it only if the role names it.
func (r *role) criticalOptions(rq *engine.Request) (map[string]string, error) {
	options, wanted := orEmpty(maps.Clone(r.DefaultOptions)), rq.Pairs("critical_options")
	allowed := splitList(r.AllowedOptions)
	if err := checkPermissions("critical_options", wanted); err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		switch value, isDefault := options[name]; {
		case isDefault && value == wanted[name], slices.Contains(allowed, name):
		case isDefault:
			return nil, engine.Invalid("the role sets %s, and critical_options may change it only if "+
				"allowed_critical_options names it", name)
		case r.AllowedOptions != "":
			return nil, engine.Invalid("critical_options has %s, which is not on the allowed list of the role", name)
		}
		options[name] = wanted[name]
	}
	return options, nil
}

// isPrivilege reports whether a certificate without the extension can do less. Any other extension may
// be a restriction, such as the account in login@github.com.
func isPrivilege(extension string) bool {
	return strings.HasPrefix(extension, "permit-") || extension == "no-touch-required"
}

// extensions returns the extensions of a certificate. Those of the caller replace the privileges of the
// role. The other extensions of the role are kept like its critical options.
func (r *role) extensions(rq *engine.Request) (map[string]string, error) {
	wanted, allowed := rq.Pairs("extensions"), splitList(r.AllowedExtensions)
	extensions := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(r.DefaultExtensions)) {
		_, isWanted := wanted[name]
		if len(wanted) > 0 && isPrivilege(name) && !isWanted || isWanted && slices.Contains(allowed, name) {
			continue
		}
		value, err := r.defaultExtension(rq, name)
		if err != nil {
			return nil, err
		}
		extensions[name] = value
	}
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		switch value, isKept := extensions[name]; {
		case isKept && value == wanted[name], slices.Contains(allowed, name):
		case isKept && !isPrivilege(name):
			return nil, engine.Invalid("the role sets %.128q, and extensions may change it only if "+
				"allowed_extensions names it", name)
		case r.AllowedExtensions != "*":
			return nil, engine.Invalid("extensions has %.128q, which is not on the allowed list of the role", name)
		}
		extensions[name] = wanted[name]
	}
	return extensions, checkPermissions("extensions", extensions)
}

func (r *role) defaultExtension(rq *engine.Request, name string) (string, error) {
	value := r.DefaultExtensions[name]
	if !r.ExtensionsTemplate {
		return value, nil
	}
	e, ok := rq.Client.Expand(value)
	if !ok {
		return "", engine.Invalid("the template %s in default_extensions has no value for this token", value)
	}
	return e.String(), nil
}
