package sshca

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
)

// checkPermissions checks the critical options or the extensions in a field.
func checkPermissions(field string, permissions map[string]string) error {
	size := 0
	for name, value := range permissions { // order: any of the errors will do
		if name == "" || hasControl(name) || strings.Contains(value, "\x00") {
			return engine.Invalid("%s has an empty name, a control character in a name, or a zero byte", field)
		}
		size += len(name) + len(value) + 12 // with the length prefixes of the encoding
	}
	if size > maxPartBytes {
		return engine.Invalid("%s may have at most %d bytes", field, maxPartBytes)
	}
	return nil
}

// criticalOptions returns the role's options together with the caller's. Each option restricts a
// certificate, so the caller cannot drop one of the role, and may change it only if the role names it.
func (r *role) criticalOptions(rq *engine.Request) (map[string]string, error) {
	options, wanted := orEmpty(maps.Clone(r.DefaultOptions)), rq.Pairs("critical_options")
	allowed := setOf(splitList(r.AllowedOptions))
	if err := checkPermissions("critical_options", wanted); err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		switch value, isDefault := options[name]; {
		case isDefault && value == wanted[name], allowed[name]:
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
	wanted, allowed := rq.Pairs("extensions"), setOf(splitList(r.AllowedExtensions))
	extensions := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(r.DefaultExtensions)) {
		_, isWanted := wanted[name]
		if len(wanted) > 0 && isPrivilege(name) && !isWanted || isWanted && allowed[name] {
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
		case isKept && value == wanted[name], allowed[name]:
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

// flagExtensions are those that OpenSSH knows. With a value in one, it calls the certificate corrupt.
var flagExtensions = []string{
	"no-touch-required", "permit-X11-forwarding", "permit-agent-forwarding", "permit-port-forwarding", "permit-pty",
	"permit-user-rc",
}

// trueValues are the values that people write to set a flag, in lower case and without quotes.
var trueValues = []string{"", "true", "yes", "on", "1"}

// repairPermissions removes the values of flags, and warns of them and of options that OpenSSH cannot
// read. An unclear value grants no privilege, and no value lifts a restriction.
func repairPermissions(options, extensions map[string]string) (warnings []string) {
	repair := func(flags map[string]string, name string, restricts bool) {
		value, effect := flags[name], "sets it"
		if value == "" {
			return
		}
		flags[name] = ""
		if !restricts && !slices.Contains(trueValues, strings.ToLower(strings.Trim(value, ` "'`))) {
			effect = "leaves it out"
			delete(flags, name)
		}
		warnings = append(warnings, fmt.Sprintf("%s is a flag and takes an empty value: %.64q %s.", name, value, effect))
	}
	for _, name := range flagExtensions {
		repair(extensions, name, false)
	}
	repair(options, "verify-required", true)
	for _, name := range slices.Sorted(maps.Keys(options)) {
		if flaw := flawOfOption(name, options[name]); flaw != "" {
			warnings = append(warnings, fmt.Sprintf("OpenSSH refuses the critical option %.64s, %s.", name, flaw))
		}
	}
	return warnings
}

func flawOfOption(name, value string) string {
	switch {
	case name == "verify-required":
	case name != "force-command" && name != "source-address":
		return "which it does not know"
	case value == "":
		return "which needs a value"
	case name == "source-address" && slices.ContainsFunc(strings.Split(value, ","), isNoAddressBlock):
		return "which needs addresses or CIDR blocks with commas, without blanks or host bits"
	}
	return ""
}

func isNoAddressBlock(text string) bool {
	_, addressErr := netip.ParseAddr(text)
	block, err := netip.ParsePrefix(text)
	return addressErr != nil && (err != nil || block != block.Masked())
}
