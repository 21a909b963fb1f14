package migrate

import (
	"net/url"
	"strings"

	"github.com/tokengrove/grove/internal/lazyregexp"
)

// In a namespace of OpenBao, the IDs of entities, groups and aliases are a UUID, a dot and the ID of the
// namespace. Grove keeps the UUID, so this file hides the suffix from the rest of the package.
var suffixedID = lazyregexp.New(`^([0-9a-f-]{36})(\.\w+)$`)

// findIDSuffix reads the suffix from the lists of the old server, and reports its loss.
func (m *migration) findIDSuffix() error {
	for _, folder := range []string{entityFolder, groupFolder} {
		paths, err := m.list(m.Old, folder)
		if err != nil {
			return err
		}
		if len(paths) == 0 {
			continue
		}
		if parts := suffixedID.FindStringSubmatch(strings.TrimPrefix(paths[0], folder)); parts != nil {
			m.idSuffix = parts[2]
			m.differ(ChangedField, "identity/", "The IDs of entities, groups and aliases lose the suffix "+m.idSuffix+
				" of their namespace. Import them into Terraform again, move the secrets whose paths contain them, "+
				"and remove the suffix from the policies that name them.")
		}
		return nil
	}
	return nil
}

// readIdentity is read for a path below identity/ of an old server whose IDs have a suffix.
func (m *migration) readIdentity(path string, query url.Values) (object, error) {
	if strings.Contains(path, "/id/") && !strings.HasSuffix(path, "/") {
		path += m.idSuffix
	}
	data, err := m.readVerbatim(m.Old, path, query)
	cutIDSuffix(data, m.idSuffix)
	return data, err
}

// cutIDSuffix changes the IDs in an entity, a group, an alias or a list of them.
func cutIDSuffix(o object, suffix string) {
	for key, v := range o {
		switch list, _ := v.([]any); {
		case key == "id" || key == "canonical_id":
			o[key] = strings.TrimSuffix(o.text(key), suffix)
		case key == "keys" || strings.HasSuffix(key, "_ids"):
			for i, id := range o.texts(key) {
				list[i] = strings.TrimSuffix(id, suffix)
			}
		}
	}
	for _, alias := range append(o.objects("aliases"), o.object("alias")) {
		if alias != nil {
			cutIDSuffix(alias, suffix)
		}
	}
}
