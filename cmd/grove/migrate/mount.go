package migrate

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// mount is a login method or a secrets engine of the old server.
type mount struct {
	path string // as in requests, such as auth/ldap/
	kind string
	object
}

// readMounts returns a table of mounts, sys/auth or sys/mounts, by the paths that requests use.
func (m *migration) readMounts(table string) (old, present map[string]mount, err error) {
	oldTable, presentTable, err := m.readBoth(table)
	if err != nil {
		return nil, nil, fmt.Errorf("reading %s: %w", table, err)
	}
	prefix := ""
	if table == "sys/auth" {
		prefix = "auth/"
	}
	byPath := func(entries object) map[string]mount {
		mounts := map[string]mount{}
		for path := range entries {
			mounts[prefix+path] = mount{prefix + path, entries.object(path).text("type"), entries.object(path)}
		}
		return mounts
	}
	return byPath(oldTable), byPath(presentTable), nil
}

// copyMount creates a mount at its route in a table, or tunes the present one.
func (m *migration) copyMount(route string, old, present mount) (o outcome, err error) {
	route = strings.TrimSuffix(route, "/")
	if present.object == nil {
		o = created
		err = m.write(route, old.pick("type", "description", "options").asWrite(nil))
	}
	want, have := old.tuning(), present.tuning()
	if present.object == nil {
		have["description"] = want["description"]
	}
	changes := want.pick(want.differences(have)...).asWrite(have)
	if err != nil || len(changes) == 0 || o == unchanged && m.KeepExisting {
		return o, err
	}
	for _, key := range []string{"default_lease_ttl", "max_lease_ttl"} {
		if _, changed := changes[key]; changed && isUnset(changes[key]) {
			changes[key] = "system"
		}
	}
	return max(o, updated), m.write(route+"/tune", changes)
}

// tuning returns the settings of a mount that come along.
func (mt mount) tuning() object {
	config, t := mt.object.object("config"), object{"description": mt.text("description")}
	for _, key := range []string{"default_lease_ttl", "max_lease_ttl", "listing_visibility", "audit_non_hmac_request_keys", "audit_non_hmac_response_keys"} {
		t[key] = config[key]
	}
	if t["token_type"] = config["token_type"]; isUnset(t["token_type"]) {
		t["token_type"] = "default-service"
	}
	if t["listing_visibility"] == "hidden" {
		t["listing_visibility"] = nil
	}
	return t
}

// copyLoginMethods also finds the new accessors, which policies and aliases need.
func (m *migration) copyLoginMethods() error {
	old, present, err := m.readMounts("sys/auth")
	if err != nil {
		return err
	}
	var paths []string
	for _, path := range slices.Sorted(maps.Keys(old)) {
		if _, ok := loginLayouts[old[path].kind]; ok {
			paths = append(paths, path)
		} else {
			m.note(path+" ("+old[path].kind+")", "Grove lacks this type of login method. Move its clients to another one, such as JWT or AppRole.")
		}
	}
	m.copyEach(LoginMethods, paths, func(path string) (outcome, error) {
		if p, exists := present[path]; exists && p.kind != old[path].kind {
			return 0, conflict("Grove has a login method of another type at this path: move it away")
		}
		return m.copyMount("sys/"+path, old[path], present[path])
	})
	if _, present, err = m.readMounts("sys/auth"); err != nil {
		return err
	}
	for _, path := range paths {
		if p, exists := present[path]; p.kind == old[path].kind || m.DryRun && !exists {
			m.methods, m.accessors[old[path].text("accessor")] = append(m.methods, old[path]), p.text("accessor")
		}
	}
	return nil
}
