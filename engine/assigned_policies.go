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

// PolicyEntries returns the prefixes of a PolicyAssigner, and nil for any other method.
func PolicyEntries(m Method) []string {
	if a, ok := m.(PolicyAssigner); ok {
		return a.PolicyEntries()
	}
	return nil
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
