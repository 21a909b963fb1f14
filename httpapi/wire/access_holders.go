package wire

import "time"

// AccessHoldersPath is the route that tells who can reach a path, or who has a policy.
const AccessHoldersPath = "sys/grove/access/holders"

// RemovePeerPath is the route that removes a node, whose audit files a review then still needs.
const RemovePeerPath = "sys/storage/raft/remove-peer"

// The kinds of holders, in the order of an answer.
const (
	HolderGroup     = "group"
	HolderEntity    = "entity"
	HolderTokenRole = "token_role"
	HolderLoginRole = "login_role" // a role, user or group of a login method
	HolderOffer     = "offer"
	HolderToken     = "token"
)

// The values of AccessHolder.When.
const (
	AccessNow           = "now"
	AccessAfterLogin    = "after_login"
	AccessAfterApproval = "after_approval"
	AccessByOwnGrant    = "can_grant_itself"
)

// AccessHolders is one page of the answer at AccessHoldersPath.
type AccessHolders struct {
	Path       string         `json:"path"` // as policies see it
	Policy     string         `json:"policy"`
	Capability string         `json:"capability"`
	Index      uint64         `json:"index"` // 0 outside of the root namespace
	Time       time.Time      `json:"time"`
	Holders    []AccessHolder `json:"holders"`
	// Next is "" on the last page. Any other page may be short or empty.
	Next string `json:"next"`
	// Changed reports that policies or identities have changed since the first page.
	Changed bool `json:"changed"`
	// Unseen describes the holders that a review cannot list.
	Unseen []string `json:"unseen"`
	// Warnings tell why the answer may not be for the path that the caller has meant.
	Warnings []string `json:"warnings"`
}

// AccessHolder is a group, an entity, a role, an offer or a token that can reach a path, or has a policy.
type AccessHolder struct {
	Kind string `json:"kind"`
	// ID is that of a group or an entity, the API path of a role or an offer, or an accessor.
	ID           string        `json:"id"`
	Name         string        `json:"name"`
	Label        string        `json:"label,omitempty"` // of a token
	Namespace    string        `json:"namespace"`       // below that of the request
	EntityID     string        `json:"entity_id"`
	EntityName   string        `json:"entity_name"`
	When         string        `json:"when"`
	Capabilities []string      `json:"capabilities"`
	Grants       []AccessGrant `json:"grants"`
	Conditions   []string      `json:"conditions"`
	// Created is set for a group, an entity and a token.
	Created time.Time `json:"created,omitzero"`
	// LastUsed is the last use of a token, or the last login of an entity, as far as the cluster has stored it.
	LastUsed time.Time `json:"last_used,omitzero"`
}

// PolicyCounts is the answer at AccessHoldersPath with the parameter "counts".
type PolicyCounts struct {
	Policies   map[string]*PolicyCount `json:"policies"`
	Incomplete bool                    `json:"incomplete"`
}

// PolicyCount sums up the review of one policy.
type PolicyCount struct {
	Holders map[string]int `json:"holders"` // by kind
	// Readable reports that the caller may read the policy. Only then is its Expiration set, if it has one.
	Readable   bool      `json:"readable"`
	Expiration time.Time `json:"expiration,omitzero"`
}

// AccessGrant is a policy that gives a holder its access.
type AccessGrant struct {
	Policy string `json:"policy"`
	Group  string `json:"group"` // "" unless the policy comes from a group
	Via    string `json:"via"`   // the path of the account or the offer that gives an entity the policy
	Rule   string `json:"rule"`  // the pattern, if the caller may read the policy
}
