package migrate

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/acl"
)

// A token that has a policy which Grove lacks is free of that policy's denies and narrow rules. It does
// not help to leave out an entity or a group that names it, because their users still log in. Such a
// policy therefore gets a stand-in, which denies every path that the original names.
const standInHead = "# grove migrate could not copy this policy. This stand-in denies every path that it names.\n"

// policyLists are the fields by which an object grants policies.
var policyLists = []string{"policies", "token_policies", "allowed_policies"}

// standIn writes the stand-in of a policy at its first call. It returns false if Grove keeps a text
// of its own.
type standIn func() (bool, error)

// stopPolicy records that the policy at path is not copied. old is nil if it could not be read.
func (m *migration) stopPolicy(path string, old object) {
	write := sync.OnceValues(func() (bool, error) { return m.writeStandIn(path, old) })
	m.countsMu.Lock()
	defer m.countsMu.Unlock()
	m.standIns[strings.TrimPrefix(path, policyFolder)] = write
}

// policiesOf returns the names of the policies that an object grants.
func policiesOf(o object) []string {
	names := strings.Split(o.text("value"), ",") // of a GitHub team or user
	for _, key := range policyLists {
		names = append(names, o.texts(key)...)
	}
	for i, name := range names {
		names[i] = strings.ToLower(strings.TrimSpace(name))
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}

// heldPolicies is policiesOf with the policy default, if the object's tokens get it.
func heldPolicies(o object) []string {
	names := policiesOf(o)
	if o.has("token_no_default_policy") && !o.flag("token_no_default_policy") {
		names = append(names, policy.Default)
	}
	return names
}

// checkDeletedPolicies stops a new object that names a policy which stays deleted in Grove. A stand-in
// would also restrict the tokens that Grove already has. Even a policy without a deny may restrict,
// because a narrow rule overrides the wider ones of other policies.
func (m *migration) checkDeletedPolicies(old object) error {
	for _, name := range policiesOf(old) {
		if atOldServer, _ := m.sides(policyFolder + name); atOldServer && m.staysDeleted(policyFolder+name) {
			return &objectError{kind: Restriction, text: fmt.Sprintf("The policy %q was deleted in Grove, and may "+
				"restrict these new objects. Write it in Grove, or take it from them at the old server.", name)}
		}
	}
	return nil
}

// requirePolicies comes before an object is written. For each of its policies that is not copied, it
// writes a stand-in. If Grove keeps a text of its own instead, a new object waits until the operator has
// accepted that text.
func (m *migration) requirePolicies(path string, old object) error {
	for _, name := range heldPolicies(old) {
		write := m.standIns[name]
		if write == nil {
			continue
		}
		used, err := write()
		switch text := fmt.Sprintf("These objects have the policy %q, which is not copied. ", name); {
		case err != nil:
			return err
		case used:
			m.differ(Restriction, path, text+"Until you write it in Grove, a stand-in denies every path that it names.")
		case slices.Contains(m.Accept, Restriction):
		case m.exists(path): // its update may take rights away, and adds none; see withholds
			m.differ(Restriction, path, text+checkOwnText)
		default:
			return &objectError{kind: Restriction, text: text + checkOwnText}
		}
	}
	return nil
}

const checkOwnText = "Check that its text in Grove has the same restrictions, and add -accept=restriction."

// keepsOwnText reports whether no stand-in may replace the policy that Grove has. One for the policy
// default would stop all tokens that Grove already has.
func (m *migration) keepsOwnText(path string, present object) bool {
	text := present.text("policy")
	if strings.HasPrefix(text, standInHead) { // an operator may have edited it
		return m.changedInGrove(path, present.pick("policy"))
	}
	return present != nil &&
		(!m.earlierTexts[textName(path, text)] || m.KeepExisting || path == policyFolder+policy.Default)
}

func (m *migration) writeStandIn(path string, old object) (used bool, err error) {
	present, err := m.read(m.New, path, nil)
	if err != nil {
		return false, err
	}
	if m.keepsOwnText(path, present) {
		return false, nil
	}
	text, ok := standInText(m.rewriteAccessors(path, old.text("policy")))
	if old == nil || !ok {
		return false, conflict("the object names " + path +
			", which is unreadable and may deny paths: write it in Grove")
	}
	o := created
	if present.text("policy") == text {
		return true, nil
	} else if present != nil {
		o = updated
	}
	body := object{"policy": text, slashesField: old.flag(slashesField)}
	if !m.DryRun { // the warnings of these rules are of no use
		_, err = m.call(m.New, http.MethodPost, path, nil, body)
	}
	if err == nil {
		err = m.saveCopy(compare(path, body, nil))
	}
	m.record(Policies, path+" (stand-in)", o, err)
	return true, err
}

// standInText returns a policy that denies the paths of another one, and false if there is none.
func standInText(original string) (string, bool) {
	paths, err := acl.Paths(original)
	var text strings.Builder
	text.WriteString(standInHead)
	for _, path := range slices.Compact(paths) {
		fmt.Fprintf(&text, "path %q { capabilities = [\"deny\"] }\n", path)
	}
	if err == nil {
		_, err = acl.Parse("", text.String())
	}
	return text.String(), err == nil
}
