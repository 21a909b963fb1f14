package core

import (
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

// Hooks are the places at which the core calls features, besides the methods of their commands and
// areas. Each list is in the order of the features, and that order can affect the state and the
// events. A hook whose name starts with Admit returns a refusal and false, or else true.
type Hooks struct {
	AdmitProposal []func(*Machine, Command) (Result, bool) // before the command's caller is checked
	// BeforeCommand gets each new command with its wrappers, also one that will be refused.
	BeforeCommand []func(*Machine, Command)
	// AdmitToken gets a new token. holder is the token that creates it, or 0 if there is no creator
	// or the creator uses sudo.
	AdmitToken []func(m *Machine, rec *token.Record, holder forest.Ref) (Result, bool)
	AdmitMount []func(*Machine, mount.Mount) (Result, bool)
	// AdmitLogin and LoggedIn get the transaction of a login, and its Login.Alias.
	AdmitLogin []func(m *Machine, t *Transact, alias string) (Result, bool)
	LoggedIn   []func(m *Machine, t *Transact, alias string)

	// HoldToken returns the reason why a token is refused for now, or "" if it is not. ref may be 0.
	HoldToken []func(m *Machine, ref forest.Ref, now token.Instant) string
	// LimitRenewal returns the rules for the renewal of a token, which it may narrow.
	LimitRenewal []func(*Machine, token.Record, TTLRules) TTLRules
	KeyReplaced  []func(*Machine, token.Hash)
	// CountCostlyTokens returns the number of tokens whose removal takes long; see costlyStep.
	CountCostlyTokens []func(*Machine) int

	RevokingToken   []func(*Machine, forest.Ref) // a live token that a request names
	RevokingAlone   []func(*Machine, forest.Ref) // the same, if its children stay
	RevokingUnknown []func(*Machine, Target)
	RevokingMatches []func(*Machine, RecentRevocation)           // the tokens of a path or a filter
	RevokingPrefix  []func(m *Machine, path string, forced bool) // all that was issued at path
	// PrefixRequested runs before RevokingPrefix if the revocation is the purpose of the request. The deletion
	// of a namespace is no such request.
	PrefixRequested []func(m *Machine, path string, forced bool)
	// NotedRequest runs before a request that has a RequestNote. The function that it returns is
	// called if the request succeeds.
	NotedRequest []func(*Machine, *ForRequest) (applied func())
	// RetainMount and RetainNamespace get what a request is about to disable or delete, while it is still
	// whole. They report whether they have retained it for an undo.
	RetainMount     []func(m *Machine, x *ApplyContext, r *Retention, mt mount.Mount) bool
	RetainNamespace []func(m *Machine, x *ApplyContext, r *Retention, n namespace.Namespace) bool
	// MountLeft gets a mount that was moved or disabled, with its former path. to is the new path,
	// or "" if the mount is disabled. The storage of the mount still exists at this point.
	MountLeft []func(m *Machine, mt mount.Mount, to string)
	// MountDrains reports whether a disabled mount still has running calls, which need its storage.
	MountDrains []func(m *Machine, uuid string) bool
	// EntityChanged follows a change in which an entity may have lost aliases, or was deleted.
	EntityChanged []func(m *Machine, before *identity.Entity)

	// ClearNamespace removes a bounded part of a deleted namespace, and reports whether nothing is left.
	ClearNamespace []func(*Machine, namespace.ID) (done bool)

	// VersionRaised follows a change of the cluster version.
	VersionRaised []func(m *Machine, from uint32)

	Revived []func(*Machine) // see Machine.Revived

	// Restoring gets a state before it is merged with the present one.
	Restoring []func(*Machine)
	// A restore to a moment calls these hooks in this order. MomentMerged runs after the merge.
	BeforeLaterCommand                           []func(Past, Command)
	AfterLaterCommand                            []func(Past, Command, *Result) // unless the result is stale
	RemovalsApplied, DeathsApplied, MomentMerged []func(Past)
}
