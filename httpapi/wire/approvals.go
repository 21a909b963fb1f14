package wire

import "time"

// The paths of approvals. The name of an offer follows the first three, and the ID of a request the last.
const (
	OffersPath         = "sys/grove/access/offers/"
	RequestAccessPath  = "sys/grove/access/request/"
	ApproveAccessPath  = "sys/grove/access/approve/"
	AccessRequestsPath = "sys/grove/access/requests"
)

// Offer is a set of policies that a person can get for a limited time, after others have approved.
type Offer struct {
	Name        string   `json:"name"`
	Description string   `json:"description"`
	Policies    []string `json:"policies"`
	MaxTTL      int64    `json:"max_ttl"`
	Approvals   int      `json:"approvals"`
	// Risks names the grants that amount to root or outlast the token. It is empty in an AccessList.
	Risks []string `json:"risks"`
}

// The values of AccessRequest.State.
const (
	RequestPending  = "pending"
	RequestApproved = "approved"
	RequestDenied   = "denied"
)

// AccessRequest is a person's request for an offer, as one caller sees it.
type AccessRequest struct {
	ID                string        `json:"id"`
	Offer             string        `json:"offer"`
	Description       string        `json:"description"`
	Policies          []string      `json:"policies"`
	Reason            string        `json:"reason"`
	TTL               int64         `json:"ttl"`
	State             string        `json:"state"`
	Requester         AccessParty   `json:"requester"`
	CreationTime      time.Time     `json:"creation_time"`
	ExpireTime        time.Time     `json:"expire_time"`
	ApprovalsRequired int           `json:"approvals_required"`
	Approvals         []AccessParty `json:"approvals"`
	Denial            *AccessParty  `json:"denial,omitempty"`
	// Risks is that of the offer. It is empty for the requester.
	Risks      []string `json:"risks"`
	CanApprove bool     `json:"can_approve"`
	CanCollect bool     `json:"can_collect"`
}

// AccessParty is a person who has asked, approved or denied.
type AccessParty struct {
	EntityID   string    `json:"entity_id"`
	EntityName string    `json:"entity_name"`
	Name       string    `json:"name"`  // the display name of the login
	Label      string    `json:"label"` // see EntityLabel
	Time       time.Time `json:"time"`
	Reason     string    `json:"reason,omitempty"`
}

// AccessList is the answer at AccessRequestsPath.
type AccessList struct {
	Own       []AccessRequest `json:"own"`
	ToApprove []AccessRequest `json:"to_approve"`
	Offers    []Offer         `json:"offers"` // that the caller may ask for
}

// TokenApproval is the part of a lookup that tells how a collected token was approved.
type TokenApproval struct {
	Offer     string     `json:"offer"`
	Approvers []Approver `json:"approvers"`
}

// Approver is the entity of a person who has approved a token.
type Approver struct {
	EntityID   string `json:"entity_id"`
	EntityName string `json:"entity_name"` // "" if the entity is gone
	// Accounts holds the names of the entity's aliases, which tell more than a generated EntityName.
	Accounts []string `json:"accounts"`
}
