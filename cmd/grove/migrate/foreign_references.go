package migrate

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/tokengrove/grove/internal/lazyregexp"
)

// Vault Enterprise, and OpenBao with unsafe_cross_namespace_identity, let an object name one of another namespace.
// Grove does not. Any such reference may carry a deny or a second factor, so each is a difference of the kind
// Restriction. A run sees one namespace, and cannot tell an object of another one from a deleted object.

const (
	foreignText = "The field %s names %s, which belongs to another namespace or was deleted. Grove has no references " +
		"across namespaces, so what it grants or restricts does not apply in Grove."
	inheritedEnforcementText = "At the old server, these enforcements also select logins in the namespaces below by " +
		"their type. In Grove, each namespace needs an enforcement of its own."
	ancestorText       = "These objects of the namespace %q restrict the copied namespace at the old server, and do not come along."
	hiddenAncestorText = "The token may not read this folder of the namespace %q, whose entries may restrict the " +
		"copied namespace. Look at it yourself."
)

// references holds what a pass needs to recognize a reference that leaves the old server's namespace.
type references struct {
	hasNeighbors bool     // the old server may have other namespaces
	hasChildren  bool     // some of them may be below this one
	accessors    []string // of all login methods of this one
	namedGroups  sync.Map // the IDs of the groups that templates name, by the path of the policy
}

// oldNamespacePath returns the path of the old server's namespace with a final slash, or "" for the root namespace.
func (m *migration) oldNamespacePath() string {
	if path := strings.Trim(m.Old.Namespace(), "/"); path != "" && path != "root" {
		return path + "/"
	}
	return ""
}

func (m *migration) findNeighbors() error {
	children, err := m.list(m.Old, namespaceFolder)
	m.references.hasChildren = len(children) > 0
	m.references.hasNeighbors = len(children) > 0 || hasStatus(err, http.StatusForbidden) || m.oldNamespacePath() != ""
	return m.ignoreRefusal(namespaceFolder, err)
}

// isListed reports whether the old server's namespace has an entity or a group.
func (m *migration) isListed(path string) bool {
	atOldServer, _ := m.sides(path)
	return atOldServer
}

func (m *migration) reportForeign(path, field, target string) {
	m.differ(Restriction, path, fmt.Sprintf(foreignText, field, target))
}

// checkIDs reports the IDs in a field that are not in a folder of the old server's namespace.
func (m *migration) checkIDs(path, field, folder string, ids []string) {
	for _, id := range ids {
		if !m.isListed(folder + id) {
			m.reportForeign(path, field, id)
		}
	}
}

// checkAccessor spares a server without namespaces, where an unknown accessor is that of a disabled login method.
func (m *migration) checkAccessor(path, field, accessor string) {
	if m.references.hasNeighbors && accessor != "" && !slices.Contains(m.references.accessors, accessor) {
		m.reportForeign(path, field, accessor)
	}
}

// checkIdentityReferences checks both ends of a membership, because a run may copy only one of the namespaces.
func (m *migration) checkIdentityReferences(path string, old object) {
	m.checkIDs(path, "member_entity_ids", entityFolder, old.texts("member_entity_ids"))
	m.checkIDs(path, "member_group_ids", groupFolder, old.texts("member_group_ids"))
	if m.references.hasNeighbors { // OpenBao leaves the ID of a deleted parent in its member groups
		m.checkIDs(path, "parent_group_ids", groupFolder, old.texts("parent_group_ids"))
		m.checkIDs(path, "direct_group_ids", groupFolder, old.texts("direct_group_ids"))
	}
	for _, alias := range append(old.objects("aliases"), old.object("alias")) {
		m.checkAccessor(path, "mount_accessor", object(alias).text("mount_accessor"))
	}
}

func (m *migration) checkEnforcementReferences(path string, old object) {
	if !m.references.hasNeighbors {
		return
	}
	m.checkIDs(path, "identity_entity_ids", entityFolder, old.texts("identity_entity_ids"))
	m.checkIDs(path, "identity_group_ids", groupFolder, old.texts("identity_group_ids"))
	for _, accessor := range old.texts("auth_method_accessors") {
		m.checkAccessor(path, "auth_method_accessors", accessor)
	}
	if m.references.hasChildren && !m.oldIsGrove && len(old.texts("auth_method_types")) > 0 {
		m.differ(Restriction, path, inheritedEnforcementText)
	}
}

const groupPrefix = "identity.groups.ids."

var groupTemplate = lazyregexp.New(`identity\.groups\.ids\.[^.\s}]+`)

// checkTemplateReferences leaves the groups to checkNamedGroups, because the pass has not listed them yet.
func (m *migration) checkTemplateReferences(path, text string) {
	if !m.references.hasNeighbors {
		return
	}
	var groups []string
	for _, rule := range rulesOf(text) {
		for _, template := range aliasTemplate.FindAllString(rule.Path, -1) {
			if accessor := strings.TrimPrefix(template, aliasPrefix); strings.HasPrefix(accessor, "auth_") {
				m.checkAccessor(path, "policy", accessor)
			}
		}
		for _, template := range groupTemplate.FindAllString(rule.Path, -1) {
			groups = append(groups, strings.TrimPrefix(template, groupPrefix))
		}
	}
	if len(groups) > 0 {
		m.references.namedGroups.Store(path, groups)
	}
}

func (m *migration) checkNamedGroups() error {
	for path, ids := range m.references.namedGroups.Range {
		m.checkIDs(path.(string), "policy", groupFolder, ids.([]string))
	}
	return nil
}

// checkOwnAliases reports the aliases whose entity or group is in another namespace. No listed owner leads to them.
func (m *migration) checkOwnAliases() error {
	if !m.references.hasNeighbors {
		return nil
	}
	for route, owners := range map[aliasRoute]string{entityAlias: entityFolder, groupAlias: groupFolder} {
		folder := route.byID(nil)
		data, err := m.readVerbatim(m.Old, folder, url.Values{"list": {"true"}})
		if err := m.ignoreRefusal(folder, err); err != nil {
			return err
		}
		for id := range data.object("key_info") {
			if owner := data.object("key_info").object(id).text("canonical_id"); owner != "" {
				m.checkIDs(folder+id, "canonical_id", owners, []string{strings.TrimSuffix(owner, m.idSuffix)})
			}
		}
	}
	return nil
}

// checkAncestors reports what restricts the first namespace of a run from above. No run visits those namespaces.
func (m *migration) checkAncestors() error {
	if m.isChild {
		return nil
	}
	ancestor := ""
	for name := range strings.SplitAfterSeq(m.oldNamespacePath(), "/") {
		if name == "" {
			break
		}
		for _, folder := range []string{enforcementFolder, rateLimitFolder, leaseCountFolder} {
			err := m.checkAncestor(ancestor, folder)
			if hasStatus(err, http.StatusForbidden) {
				m.add(m.unchecked, folder, fmt.Sprintf(hiddenAncestorText, cmp.Or(ancestor, "root")))
			}
			if err != nil && !isRefusal(err) {
				return err
			}
		}
		ancestor += name
	}
	return nil
}

func (m *migration) checkAncestor(ancestor, folder string) error {
	above := &migration{Config: Config{Old: inNamespace(m.Old, strings.TrimSuffix(ancestor, "/"))}, ctx: m.ctx}
	paths, err := above.list(above.Old, folder)
	if err != nil {
		return err
	}
	for _, path := range paths {
		o, err := above.read(above.Old, path, nil)
		if err != nil {
			return err
		}
		isEnforcement := folder == enforcementFolder
		if (isEnforcement && m.selectsOwnLogins(o)) || (!isEnforcement && m.limitsOwnPaths(ancestor, o)) {
			m.differ(Restriction, path, fmt.Sprintf(ancestorText, cmp.Or(ancestor, "root")))
		}
	}
	return nil
}

// selectsOwnLogins reports whether an enforcement of an ancestor applies to logins of the old server's namespace.
func (m *migration) selectsOwnLogins(enforcement object) bool {
	names := func(field, folder string) bool {
		return slices.ContainsFunc(enforcement.texts(field), func(id string) bool {
			return m.isListed(folder + strings.TrimSuffix(id, m.idSuffix))
		})
	}
	isOwn := func(accessor string) bool { return slices.Contains(m.references.accessors, accessor) }
	byType := !m.oldIsGrove && len(enforcement.texts("auth_method_types")) > 0
	return byType || slices.ContainsFunc(enforcement.texts("auth_method_accessors"), isOwn) ||
		names("identity_entity_ids", entityFolder) || names("identity_group_ids", groupFolder)
}

// limitsOwnPaths reports whether a quota of an ancestor applies in the old server's namespace.
func (m *migration) limitsOwnPaths(ancestor string, quota object) bool {
	own, scope := m.oldNamespacePath(), quota.text("path")
	if !strings.HasPrefix(scope, ancestor) {
		scope = ancestor + scope
	}
	isAbove := strings.HasPrefix(own, scope) && (scope == "" || strings.HasSuffix(scope, "/"))
	return strings.HasPrefix(scope, own) || (isAbove && quota["inheritable"] != false)
}
