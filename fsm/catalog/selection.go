package catalog

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
)

// ErrNotFound is wrapped by Select if no version of a plugin is registered. Clients know its text from Vault.
var ErrNotFound = errors.New("plugin not found in the catalog")

// Select chooses the plugin of a new mount or connection by Vault's rule. The first of these applies: the
// pinned version, the requested version, the unversioned registration, the built-in engine if there is one of
// that name, and the latest version. A request for a built-in version always gets the built-in engine. external
// is false for that engine.
func (t Table) Select(typ Type, name, version string, builtin bool) (p Plugin, external bool, err error) {
	if builtin && IsBuiltinVersion(version) {
		return Plugin{}, false, nil
	}
	if !builtin && t.hides(typ, name) {
		return Plugin{}, false, notAllowedError(typ, name)
	}
	if version, err = ParseVersion(version); err != nil {
		return Plugin{}, false, err
	}
	pinned := t.Pinned(typ, name)
	if pinned != "" && version != "" && version != pinned {
		return Plugin{}, false, fmt.Errorf("cannot select %s of the %s plugin %s, which is pinned to %s: "+
			"change or delete sys/plugins/pins/%s/%s", version, typ, name, pinned, typ, name)
	}
	r := Ref{Type: typ, Name: name, Version: cmp.Or(pinned, version)}
	if p, exists := t.Get(r); exists {
		return p, true, nil
	}
	registered := t.Versions(typ, name)
	switch {
	case len(registered) == 0 && version != "":
		return Plugin{}, false, fmt.Errorf("%w: %s, version=%s", ErrNotFound, name, version)
	case version != "":
		return Plugin{}, false, fmt.Errorf("%s: %s, version=%s; registered: %s",
			ErrNotFound.Error(), name, version, versionList(registered))
	case builtin:
		return Plugin{}, false, nil
	case len(registered) == 0:
		return Plugin{}, false, fmt.Errorf("%w: %s", ErrNotFound, name)
	}
	return registered[len(registered)-1], true, nil
}

// Resolve returns the registration that runs for a stored Ref: the pinned version, or else the stored one.
func (t Table) Resolve(r Ref) (Plugin, error) {
	if t.hides(r.Type, r.Name) {
		return Plugin{}, notAllowedError(r.Type, r.Name)
	}
	r.Version = cmp.Or(t.Pinned(r.Type, r.Name), r.Version)
	if p, exists := t.Get(r); exists {
		return p, nil
	}
	if registered := t.Versions(r.Type, r.Name); len(registered) > 0 {
		return Plugin{}, fmt.Errorf("the %s is not in the catalog: register it again, or set plugin_version to "+
			"a registered version (%s)", r, versionList(registered))
	}
	return Plugin{}, fmt.Errorf("the %s is not in the catalog: register it again with `grove plugin register`", r)
}

func versionList(plugins []Plugin) string {
	versions := make([]string, len(plugins))
	for i, p := range plugins {
		versions[i] = cmp.Or(p.Version, "unversioned")
	}
	return strings.Join(versions, ", ")
}

// Generation identifies the process that runs p for the mount with that UUID. It changes with the version, with
// each part of the registration that reaches the process, and with each reload of the plugin or the mount.
func (t Table) Generation(p Plugin, mountUUID string) uint64 {
	b := make([]byte, 0, 512)
	b = binary.BigEndian.AppendUint64(b, p.Revision)
	b = binary.BigEndian.AppendUint64(b, t.mountReloads(mountUUID))
	b = append(b, p.SHA256[:]...)
	for _, text := range append([]string{p.key(), p.Command, string(p.SealedEnv)}, p.Args...) {
		b = append(binary.AppendUvarint(b, uint64(len(text))), text...)
	}
	sum := sha256.Sum256(b)
	return binary.BigEndian.Uint64(sum[:])
}
