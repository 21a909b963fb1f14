package audit

// AccessRequest describes a step of a request for an offer. It is not hashed, because a reviewer
// must be able to read who has approved what, and why.
type AccessRequest struct {
	ID        string        `json:"id"`
	Step      string        `json:"step"` // request, approve, deny, withdraw or collect
	Offer     string        `json:"offer"`
	Policies  []string      `json:"policies,omitempty"`
	TTL       int64         `json:"ttl"`
	Reason    string        `json:"reason"`
	Requester AccessParty   `json:"requester"`
	Approvers []AccessParty `json:"approvers,omitempty"`
	Denier    *AccessParty  `json:"denier,omitempty"`
}

// AccessParty is a person who has asked, approved or denied.
type AccessParty struct {
	DisplayName string `json:"display_name"`
	EntityID    string `json:"entity_id"`
	Owner       string `json:"owner,omitempty"` // the name of the entity
	Reason      string `json:"reason,omitempty"`
}

// AccessNoticeRecord is NoticeRecord for a step of the request that the API has at path.
func AccessNoticeRecord(id, notice, path, event string) *Record {
	return &Record{PlainRequest: []string{"notice", "event"},
		Entry: Entry{Type: "notice", Auth: &Auth{}, Request: &Request{
			ID: id, Operation: "notify", Path: path, Namespace: &Namespace{ID: "root"},
			Data: map[string]any{"notice": notice, "event": event},
		}}}
}
