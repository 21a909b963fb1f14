package migrate

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

// slashRule says whether a server without slashesField lets the value of a template have slashes. Vault
// and OpenBao before 2.6 do, unless Vault's configuration forbids it for all policies.
type slashRule int

const (
	slashesUnknown slashRule = iota // the server may have the option, and does not show it
	slashesAllowed
	slashesDenied
)

const (
	wildcardsAdvice = "In Grove, a template grants nothing if its value has a * or a +, which the old server may " +
		"treat as a wildcard. Check the values of the users of these policies."
	slashesAdvice = "These policies get -allow-slashes, because the old server predates the rule against slashes, or " +
		"shows deny_slash_in_templated_paths as false. A value such as org then also covers org/app."
	unknownSlashesText = "In Grove, these policies grant nothing if the value of a template has a slash. The old server " +
		"allows slashes unless it has deny_slash_in_templated_paths or VAULT_DENY_SLASH_IN_TEMPLATED_PATHS, and its " +
		"sys/config/state/sanitized does not tell. If it allows them, write the policies in Grove with -allow-slashes."
	templatedDenyText = "These policies have a deny with a template. If a token has no safe value for it, as without an " +
		"entity, the old server skips that rule, but Grove denies every value in its place. Give such tokens a " +
		"policy without that rule, or give their entities the value."
)

var templatePattern = lazyregexp.New(`\{\{.*?\}\}`)

// vaultWithoutSlashOption matches Vault up to 1.15. Later lines may have received the option in a patch.
var vaultWithoutSlashOption = lazyregexp.New(`^v1\.1[0-5]\.\d+\+builtin\.vault$`)

// ownEntityByName is in every policy default. It must not open the other rules of that policy to slashes,
// and the same policy grants the entity by its ID.
const ownEntityByName = "identity/entity/name/{{identity.entity.name}}"

// hasChosenValue reports whether a rule has a template for a name or for metadata. An ID has no slash.
func hasChosenValue(r policy.Rule) bool {
	if r.Path == ownEntityByName {
		return false
	}
	return slices.ContainsFunc(templatePattern.FindAllString(r.Path, -1), func(template string) bool {
		return strings.Contains(template, "metadata.") || !strings.HasSuffix(strings.Trim(template, "{} "), ".id")
	})
}

// checkTemplatedDenies names a meaning that no policy of Grove can keep.
func (m *migration) checkTemplatedDenies(path, text string) {
	isTemplatedDeny := func(r policy.Rule) bool {
		return r.Capabilities&policy.Deny != 0 && templatePattern.MatchString(r.Path)
	}
	if !m.oldIsGrove && slices.ContainsFunc(rulesOf(text), isTemplatedDeny) {
		m.differ(TemplatedDeny, path, templatedDenyText)
	}
}

// allowsSlashes returns the value of slashesField that keeps the meaning of a policy. If that is unknown,
// Grove keeps its own value, so that no run grants more than the old server, or undoes the operator's choice.
func (m *migration) allowsSlashes(path string, old, present object) (bool, error) {
	if old.has(slashesField) || m.oldIsGrove || !slices.ContainsFunc(rulesOf(old.text("policy")), hasChosenValue) {
		return old.flag(slashesField), nil
	}
	m.note(path, wildcardsAdvice)
	switch rule, err := m.slashRule(); {
	case err != nil, rule == slashesDenied:
		return false, err
	case rule == slashesAllowed:
		m.add(m.advice, path, slashesAdvice)
		return true, nil
	case !present.flag(slashesField):
		m.differ(Slashes, path, unknownSlashesText)
	}
	return present.flag(slashesField), nil
}

// readSlashRule allows slashes only on evidence. A configuration without the option is none, because the
// server may hide the option, or take it from its environment.
func (m *migration) readSlashRule() (slashRule, error) {
	config, err := m.readOptional(m.Old, "sys/config/state/sanitized")
	switch {
	case err != nil:
		return slashesUnknown, err
	case config.flag("deny_slash_in_templated_paths"), config.flag("deny_slash_in_templated_path"):
		return slashesDenied, nil
	case config["deny_slash_in_templated_paths"] == false,
		m.oldIsOpenBao, vaultWithoutSlashOption.MatchString(m.oldVersion):
		return slashesAllowed, nil
	}
	return slashesUnknown, nil
}
