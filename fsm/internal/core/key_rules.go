package core

import (
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
)

// KeyVersion is the cluster version from which roles have the fields of API keys, tokens have
// hints, and RotateToken and RevokeKey are accepted.
const KeyVersion = 6

// KeyRightsVersion is the cluster version from which SwitchAPIKeys and Role.KeyActsForCreator exist,
// and each key of an import costs a unit of its caller's budget.
const KeyRightsVersion = 7

// The events of keys.
const (
	EventTokenRotated EventType = "token.rotated"
	// EventKeyRevoked ends an overlap early. The token lives on with its new key.
	EventKeyRevoked EventType = "token.key_revoked"
)

// The causes in the events of keys.
const (
	CauseSelf   = "self"
	causeLeaked = "leaked"
	CauseKey    = "key"
)

// AddKeyChange adds the event of a change that makes a key end earlier. It then adds a renewal
// event, because the caches of clients, also those of earlier releases, drop their decisions about a
// renewed token.
func (es *entryEvents) AddKeyChange(typ EventType, cause string, t forest.Token) {
	es.AddToken(typ, cause, t)
	es.AddToken(EventTokenRenewed, CauseKey, t)
}

// CheckHint returns a refusal and false if no token can have the hint.
func (ts *Tokens) CheckHint(h token.Hint) (r Result, ok bool) {
	switch {
	case h == "":
	case !ts.Meta.Supports(KeyVersion):
		return Refuse(Invalid, refusal.KeysUnsupported, KeyVersion), false
	case !h.Valid():
		return Refuse(Invalid, refusal.InvalidKeyPrefix), false
	}
	return r, true
}

// checkKeyFields returns a refusal and false if the cluster cannot store the role's fields for keys.
func (md *Metadata) checkKeyFields(ro *role.Role) (r Result, ok bool) {
	switch {
	case ro.HasKeyFields() && !md.Supports(KeyVersion):
		return Refuse(Invalid, refusal.KeysUnsupported, KeyVersion), false
	case ro.KeyActsForCreator && !md.Supports(KeyRightsVersion):
		return Refuse(Invalid, refusal.KeysUnsupported, KeyRightsVersion), false
	case (ro.KeyPlan != "" || ro.KeyKnownCustomersOnly) && !md.Supports(CustomerVersion):
		return Refuse(Invalid, refusal.CustomersUnsupported, CustomerVersion), false
	case ro.KeyPrefix != "" && !ro.KeyPrefix.Valid():
		return Refuse(Invalid, refusal.InvalidKeyPrefix), false
	}
	return r, true
}

// withholdIssuer removes from a customer's key the entity that the key has inherited from its
// creator. The key still counts for that entity. asked is the entity that the command names. If it
// is not empty, it comes from an alias, and the key keeps it.
func (m *Machine) withholdIssuer(rec *token.Record, asked string) {
	if rec.Role == "" || asked != "" || rec.Login.Entity == "" {
		return
	}
	if ro, _ := m.Rules.Role(rec.Role); ro.IssuesCustomerKeys() && m.Enforces(SwitchAPIKeys) {
		rec.Login = rec.Login.ForOrphan()
	}
}
