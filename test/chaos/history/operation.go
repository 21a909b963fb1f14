package history

import (
	"fmt"
	"slices"
	"time"
)

// Kind is the kind of an operation.
type Kind uint8

// The kinds. Token is the subject of the operation.
const (
	// Create creates Token with By as its parent, unless Request.Orphan is set.
	Create Kind = 1
	// Use is a lookup-self by Token. It consumes one use of a use-limited token and returns the
	// remaining uses.
	Use Kind = 2
	// Lookup reads Token with the root token and consumes no use.
	Lookup Kind = 3
	// Renew is a renew-self by Token. Request.TTL is the increment. It consumes one use of a
	// use-limited token.
	Renew Kind = 4
	// Revoke revokes Token with its descendants, requested by By.
	Revoke Kind = 5
	// RevokePrefix revokes all tokens that were issued at or below Request.Path, with their
	// descendants.
	RevokePrefix Kind = 6
	// Replay repeats the Create of Token with the same Idempotency-Key.
	Replay Kind = 7
	// Attempt is a request of a Create with an Idempotency-Key that got no answer and was repeated.
	// It records the failure of its node; its effect is part of the Create.
	Attempt Kind = 8
	// StaleUse is a Use that accepts a stale answer.
	StaleUse Kind = 9
	// Authorize is a check of Token by a gateway or a service. It consumes one use of a limited
	// token, unless it repeats a recent check with the same Request.ID.
	Authorize Kind = 10
	// Lock creates the lock Request.ID, which suspends the tokens in Request.Coverage of Token.
	Lock Kind = 11
	// Unlock deletes the lock Request.ID. The status is 404 if it does not exist.
	Unlock Kind = 12
	// Save saves the backup Request.ID.
	Save Kind = 13
	// Restore restores the backup Request.ID. It is repeated until it succeeds, and only then does
	// the next Save begin.
	Restore Kind = 14
	// WriteSecret writes a version of the secret in Request.Secret.
	WriteSecret Kind = 15
	// ReadSecret reads the current or the first version of a secret.
	ReadSecret Kind = 16
	// ListSecrets lists a group of secrets recursively.
	ListSecrets Kind = 17
	// MoveFolder moves all secrets of a folder to another one, unless one of them exists there.
	MoveFolder Kind = 18
	// CopyFolder is a MoveFolder that keeps the originals.
	CopyFolder Kind = 19
	// DeleteFolder deletes all secrets of a folder with their history.
	DeleteFolder Kind = 20

	// The following kinds concern the person Request.ID, and have no Token.

	// Login logs the person in. Answer.Entity is the entity of the new token.
	Login Kind = 21
	// EntityUse is a request with the token of a login, or with one of its descendants.
	EntityUse Kind = 22
	// StaleEntityUse is an EntityUse that accepts a stale answer.
	StaleEntityUse Kind = 23
	// DisableEntity disables the person's entity.
	DisableEntity Kind = 24
	// EnableEntity enables it again.
	EnableEntity Kind = 25
	// ManagePerson creates the user before all other operations, or cleans up after them.
	ManagePerson Kind = 26

	// The following kinds concern the token budget Request.ID, whose limit is Request.Uses.

	// SpendBudget is a request that costs Request.Cost. The status is 429 if the budget lacks it.
	SpendBudget Kind = 27
	// ManageBudget creates the customer or the first tokens of the budget, or cleans up after all other operations.
	ManageBudget Kind = 28

	// The following kinds concern the lease count quota Request.ID, and have no Token.

	// PutQuota creates the quota with the limit Request.Uses.
	PutQuota Kind = 29
	// QuotaLogin asks for a token that counts against the quota.
	QuotaLogin Kind = 30
	// QuotaRevoke revokes one of these tokens, each at most once.
	QuotaRevoke Kind = 31
	// ManageQuota creates the role before all other operations, or cleans up after them.
	ManageQuota Kind = 32

	// The following kinds concern the rotated token Request.ID, and have no Token.

	// RotateKey gives the token a new key. It is repeated under its Idempotency-Key until it is answered.
	RotateKey Kind = 33
	// KeyUse is a request with the present key, or with the previous one during the overlap.
	KeyUse Kind = 34
	// EndedKeyUse is a request with a key whose overlap has ended.
	EndedKeyUse Kind = 35
	// ManageKey creates the token, ends an overlap, or cleans up.
	ManageKey Kind = 36

	// The following kinds concern the item Request.ID, and have no Token. See Topic.

	// IssueItem makes the item valid. It may be repeated.
	IssueItem Kind = 37
	// EndItem ends the item for ever. It may be repeated.
	EndItem Kind = 38
	// UseItem succeeds if the item is valid and has one of its Request.Uses left.
	UseItem Kind = 39
	// MisuseItem is a request that the item never allows.
	MisuseItem Kind = 40
	// ManageItem prepares one of the other operations, or cleans up after them.
	ManageItem Kind = 41

	// RotateSealKey replaces the seal key. It needs every node, so it may fail on a healthy one.
	RotateSealKey Kind = 42

	// WriteCounter writes the next version of one secret, and ReadCounter reads it at a local listener.
	WriteCounter Kind = 43
	ReadCounter  Kind = 44
)

// IsOfPerson reports whether operations of kind k concern a person.
func (k Kind) IsOfPerson() bool { return Login <= k && k <= ManagePerson }

// IsOfKey reports whether operations of kind k concern a rotated token.
func (k Kind) IsOfKey() bool { return RotateKey <= k && k <= ManageKey }

// IsOfItem reports whether operations of kind k concern an item.
func (k Kind) IsOfItem() bool { return IssueItem <= k && k <= ManageItem }

// LacksToken reports whether k is one of the kinds from WriteSecret on, which concern no Token.
func (k Kind) LacksToken() bool { return k >= WriteSecret }

var kinds = []string{
	"", "create", "use", "lookup", "renew", "revoke", "revoke-prefix", "replay", "attempt", "stale-use", "authorize",
	"lock", "unlock", "save", "restore",
	"write-secret", "read-secret", "list-secrets", "move-folder", "copy-folder", "delete-folder",
	"login", "entity-use", "stale-entity-use", "disable-entity", "enable-entity", "manage-person",
	"spend-budget", "manage-budget",
	"put-quota", "quota-login", "quota-revoke", "manage-quota",
	"rotate-key", "key-use", "ended-key-use", "manage-key",
	"issue-item", "end-item", "use-item", "misuse-item", "manage-item", "rotate-seal-key",
	"write-counter", "read-counter",
}

// Coverage selects the tokens that a lock covers, relative to one token.
type Coverage string

// The values of Coverage.
const (
	// TokenOnly covers the token.
	TokenOnly Coverage = "token"
	// DescendantsOnly covers the descendants of the token, by a filter on their ancestors.
	DescendantsOnly Coverage = "descendants"
	// WholeTree covers the token, and its descendants by the lock's option.
	WholeTree Coverage = "tree"
)

// String returns the name of k.
func (k Kind) String() string { return nameOf(kinds, uint8(k)) }

// MarshalText implements encoding.TextMarshaler.
func (k Kind) MarshalText() ([]byte, error) { return []byte(k.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (k *Kind) UnmarshalText(b []byte) error { return numberOf((*uint8)(k), kinds, b) }

// Outcome is the client's knowledge about the effect of an operation.
type Outcome uint8

// The outcomes. An operation with an unknown outcome has taken effect at most once, before or after
// its return.
const (
	// Applied: the answer reports success.
	Applied Outcome = 1
	// Refused: the server answered with a 4xx. Nothing changed, except that a use-limited token may
	// have lost a use.
	Refused Outcome = 2
	// Not: the operation has certainly had no effect, because of a 503 or because the request was
	// not sent.
	Not Outcome = 3
	// Unknown: there is no answer, or a 500.
	Unknown Outcome = 4
)

var outcomes = []string{"", "applied", "refused", "not", "unknown"}

// String returns the name of o.
func (o Outcome) String() string { return nameOf(outcomes, uint8(o)) }

// MarshalText implements encoding.TextMarshaler.
func (o Outcome) MarshalText() ([]byte, error) { return []byte(o.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (o *Outcome) UnmarshalText(b []byte) error { return numberOf((*uint8)(o), outcomes, b) }

func nameOf(names []string, n uint8) string {
	if int(n) < len(names) && n > 0 {
		return names[n]
	}
	return fmt.Sprintf("number %d", n)
}

func numberOf(n *uint8, names []string, text []byte) error {
	i := slices.Index(names, string(text))
	if i <= 0 {
		return fmt.Errorf("%q is none of %q", text, names[1:])
	}
	*n = uint8(i)
	return nil
}

// Token numbers the tokens of a run from 1, in the order in which their creation began. Therefore a
// parent has a smaller number than its children. 0 is the root token of the cluster.
type Token uint32

// Operation is one request of a client, from just before it was sent until its answer was read. A
// request that was repeated under its Idempotency-Key is one operation.
type Operation struct {
	Number  uint64        `json:"n"`
	Client  int32         `json:"client"`
	Node    int32         `json:"node"` // index into Header.Nodes
	Kind    Kind          `json:"kind"`
	Outcome Outcome       `json:"outcome"`
	Token   Token         `json:"token"`
	By      Token         `json:"by"`
	Invoke  time.Duration `json:"invoke"`
	Return  time.Duration `json:"return"`
	Request Request       `json:"req,omitzero"`
	Answer  Answer        `json:"answer,omitzero"`
}

// Request holds the parameters of an operation.
type Request struct {
	Uses int32         `json:"uses,omitempty"` // num_uses; 0: unlimited
	TTL  time.Duration `json:"ttl,omitempty"`
	// the source path of a new token, or the prefix to revoke
	Path   string `json:"path,omitempty"`
	Orphan bool   `json:"orphan,omitempty"`
	// ByFilter is set if a filter selects the token of a Revoke.
	ByFilter bool `json:"by_filter,omitempty"`
	// Sent is the number of requests, if more than one.
	Sent int32 `json:"sent,omitempty"`
	// ID numbers a lock, a backup, a person, or a request that a gateway checks, from 1.
	ID       uint64   `json:"id,omitempty"`
	Coverage Coverage `json:"scope,omitempty"` // of a lock
	Cost     int32    `json:"cost,omitempty"`  // of a SpendBudget
	// Customer is set if the budget of a SpendBudget is that of a customer.
	Customer bool  `json:"customer,omitempty"`
	Topic    Topic `json:"topic,omitempty"` // of an item
	// Source is set in the use of a certificate.
	Source Source `json:"source,omitempty"`
	// Outage is set if the item's external server, the old server or S3, is out of order.
	Outage bool `json:"outage,omitempty"`
	// Local is set if the request went to a listener that allows stale reads.
	Local bool `json:"local,omitempty"`

	Secret SecretRequest `json:"secret,omitzero"`
}

// Answer is the response of the server.
type Answer struct {
	Status int32  `json:"status,omitempty"` // 0: no answer
	Error  string `json:"error,omitempty"`
	// Locked is set if the reason of a refusal is a lock.
	Locked bool `json:"locked,omitempty"`
	// Left is num_uses: the remaining uses after this operation.
	Left     int32         `json:"left,omitempty"`
	TTL      time.Duration `json:"ttl,omitempty"`
	Accessor string        `json:"accessor,omitempty"` // of Create, Replay and an item
	Entity   string        `json:"entity,omitempty"`   // of a new token
	Index    uint64        `json:"index,omitempty"`    // X-Grove-Index
	Serial   string        `json:"serial,omitempty"`   // of a new certificate
	User     string        `json:"user,omitempty"`     // the name of a new outside user
	// Created is set if an IssueItem reports that the item did not exist before.
	Created bool `json:"created,omitempty"`
	// Shared is set if the operation was one of several parts of a combined request.
	Shared bool `json:"shared,omitempty"`

	Secret SecretAnswer `json:"secret,omitzero"`
}

// Failed reports whether the operation failed because of the server: there was no answer, or a
// status of 500 or more.
func (o *Operation) Failed() bool { return o.Outcome == Not || o.Outcome == Unknown }
