package engine

import (
	"encoding/json"
	"slices"
	"strings"
)

// PolicyAssigner is implemented by login methods whose stored entries name policies. The API reads
// these entries to warn of a policy that does not exist, and of deleting one that is in use.
type PolicyAssigner interface {
	// PolicyEntries returns the prefixes of the storage keys whose values suit AssignedPolicies.
	PolicyEntries() []string
}

// PolicyEntries returns the prefixes of a PolicyAssigner, or else those that the layout of m marks.
func PolicyEntries(m Method) (prefixes []string) {
	if a, ok := m.(PolicyAssigner); ok {
		return a.PolicyEntries()
	}
	for _, o := range LayoutOf(m).Objects {
		if o.Policies {
			prefixes = append(prefixes, o.Prefix)
		}
	}
	return prefixes
}

// AssignedPolicies returns the policies of a stored entry, normalized by ParsePolicies. The entry
// embeds TokenParams, or has a list "policies", or a text "value" with commas.
func AssignedPolicies(entry []byte) []string {
	var e struct {
		TokenPolicies []string `json:"token_policies"`
		Policies      []string `json:"policies"`
		Value         string   `json:"value"`
	}
	if json.Unmarshal(entry, &e) != nil {
		return nil // the method reports a damaged entry when it loads it
	}
	return ParsePolicies(slices.Concat(e.TokenPolicies, e.Policies, strings.Split(e.Value, ",")))
}
