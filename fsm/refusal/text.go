package refusal

// Texts that other packages also show outside of a refusal.
const (
	NotWrappingText      = "wrapping token is not valid or does not exist"
	UnknownJoinTokenText = "the join token is unknown or has expired: " +
		"create another with `grove operator join-token` on a member"
)

const (
	budgetFull = "the memory budget of the cluster is used up (%s): nothing was done. %s"
	makeRoom   = "Revoke tokens or delete data that is no longer needed, or "
	showUsage  = "; `grove operator memory` shows the usage"
)

// texts holds the wording of each reason, as a format for its arguments. The state does not depend
// on it. Some texts are those of Vault, which clients match; the conformance tests guard them.
var texts = map[Reason]string{
	// Limits that tokens pass down.
	DelegationUnsupported: "limits of tokens need cluster version %d: finish the upgrade of all servers first",
	InvalidLimits:         "the limits of the token are not valid",
	NoGenerationLeft:      "this token may not create tokens: the max_depth that it was given is used up",
	TooManyInlineRules: "a token has at most %d inline rules from at most %d creations, " +
		"including those that it inherits",
	TooManyCeilings: "a token is limited by at most %d ancestors with different policies, " +
		"and by %d KiB of names and rules: create it with a token higher up in the tree",
	InvalidCeilingStep: "older tokens get the limits of their ancestors in steps of at most %d, " +
		"and only before these are enforced",
	UnknownSwitch:     "there is no switch %q: `grove operator switch list` shows all",
	SwitchUnsupported: "the switch %s needs cluster version %d: finish the upgrade of all servers first",

	// Entities and groups.
	IdentityUnsupported:     "entities and groups need cluster version %d: finish the upgrade of all servers first",
	IdentityName:            "a name has 1 to %d bytes, without control characters",
	IdentityWithRoot:        "policies cannot contain root",
	TooManyIdentityPolicies: "an entity or a group has at most %d policies",
	IdentityMetadata: "invalid metadata: at most %d pairs are allowed, " +
		"with keys of 1 to %d bytes and values of at most %d",
	IdentityIDInUse:        "the new ID %s is already in use",
	EntityNotFound:         "entity not found from id %q",
	EntityNameInUse:        "entity name is already in use: %q",
	EntityTooLarge:         "an entity has at most %d aliases and %d merged entities",
	TooManyEntityDeletions: "one request deletes at most %d entities",
	MergeSources:           "a merge takes 1 to %d entities to merge from, and at most as many aliases to keep",
	MergeTargetNotFound:    "entity id to merge to is invalid: %q",
	MergeSourceNotFound:    "entity id to merge from is invalid: %q",
	MergeIntoItself:        "to_entity_id should not be present in from_entity_ids",
	MergeAliasClash: "the aliases %s and %s have the same mount accessor %s: " +
		"name the one that stays in conflicting_alias_ids_to_keep",
	AliasNotFound:  "invalid alias ID provided: %q",
	AliasNameInUse: "alias with combination of mount accessor and name already exists: %q at %s",
	SecondAliasForMount: "alias already exists for requested entity and mount accessor: " +
		"entity %s already has one at %s",
	UnknownMountAccessor: "invalid mount accessor %q: `grove auth list` shows the accessors of the login methods",
	GroupNotFound:        "invalid group ID %q",
	GroupNameInUse:       "group name is already in use: %q",
	GroupTypeChanged:     "group type cannot be changed",
	TooManyGroups:        "there are %d groups: delete one first",
	TooManyGroupMembers: "a group has at most %d member entities and %d member groups: nest groups, " +
		"or use an external one",
	PoliciesTooLarge: "the policies of a namespace may take %s together, and each selector of a template counts as %d KiB: " +
		"delete some, or move a part into a child namespace",
	TooManyGroupLinks: "the groups of a namespace, their policies and their member groups may number %d together: " +
		"delete some, or move a part into a child namespace",
	TooManyParentGroups:      "the group %s is already a member of %d groups, which is the limit",
	MembersOfExternalGroup:   "member entities can't be set manually for external groups",
	SubgroupsOfExternalGroup: "member groups can't be set for external groups",
	MemberEntityNotFound:     "invalid entity ID %q",
	MemberGroupNotFound:      "invalid member group ID %q",
	GroupCycle:               "cyclic relationship detected for member group ID %q",
	GroupAliasNameInUse:      "combination of mount and group alias name is already in use: %q at %s",
	AliasOfInternalGroup:     "alias can't be set on an internal group",
	InvalidClaim:             "a login must name its user with 1 to %d bytes, and at most %d groups",
	ProofUnsupported:         "the proof of a login needs cluster version %d: finish the upgrade of all servers first",
	ClaimOfOtherLogin:        "the alias does not belong to the mount or the token of the command",
	TooManyTokenEntities: "a token and its ancestors have at most %d different entities: " +
		"create the token as an orphan, or with a token higher up in the tree",

	// Tokens.
	PermissionDenied:       "permission denied",
	LimitedParent:          "restricted use token cannot generate child tokens",
	LoginTokenWithoutLogin: "only a login can create a token that names a login method",
	DuplicateTokenID:       "cannot create a token with a duplicate ID",
	TokenNotCreated:        "cannot create the token: %v",
	DuplicateHash:          "another token has the same hash",
	DuplicateAccessor:      "another token has the same accessor",
	DeadParent:             "the parent token has expired or was revoked",
	TokenWithoutNames:      "a token needs a hash and an accessor",
	TooManyTokens:          "the cluster has reached the maximum number of tokens",
	TokenWithoutHash:       "a token needs a hash",
	AccessorLength:         "an accessor must have 1 to %d bytes, but this one has %d",
	UnknownTokenType:       "unknown token type %d",
	TokenWithoutPath:       "a token needs a source path",
	NegativeDuration:       "durations cannot be negative",
	TokenWithoutTTL:        "only root tokens may have no TTL",
	UnsortedPolicies:       "policies must be sorted and without duplicates",
	TokenTooLarge:          "a token may have at most %d bytes of metadata, policies and names, but this one has %d",
	LargeTokensFull: "tokens with more than %d bytes of metadata, " +
		"policies and names have reached their total limit of %d MiB: create a smaller token, or try again later",
	ParentWithoutCaller:    "a token that is created without a caller must be an orphan",
	RootNeedsRootParent:    "root tokens may not be created without parent token being root",
	ParentIsNotCaller:      "the parent of a token must be the token that creates it",
	ExpiringRootParent:     "expiring root tokens cannot create non-expiring root tokens",
	PoliciesExceedParent:   "child policies must be subset of parent",
	InvalidSettlement:      "settling tokens needs cluster version %[2]d, and at most %[1]d tokens in one command",
	InheritanceUnsupported: "inherited metadata needs cluster version %d",
	InvalidUses:            "recording uses needs cluster version %[2]d, and at most %[1]d uses in one command",
	ReceiptUnsupported:     "a receipt needs cluster version %d",
	TokenNotFound:          "token not found",
	OrphanTargetNotFound:   "token to revoke not found",
	EmptyPrefix:            "a prefix is needed; the empty one would revoke every token",
	BatchLoginWithEffect:   "a login that issues a batch token cannot also create or renew a service token",
	BatchWithoutCaller:     "a batch token must be issued by a service token",

	// Filters, locks and notices.
	FilterUnsupported:        "a revocation by filter needs cluster version %d",
	FilterDialectUnsupported: "the filter needs cluster version %d",
	EmptyOrInvalidFilter:     "the filter is empty or invalid",
	InvalidFilter:            "the filter is invalid",
	FilterTooExpensive: "the filter is too expensive for these tokens: simplify its regular expressions, " +
		"or start with a narrower condition",
	UnexpectedMatches: "the filter selects %d tokens with their descendants, but expect is %d: " +
		"nothing was revoked",
	LockUnsupported:        "a lock needs cluster version %d",
	LockDialectUnsupported: "the lock needs cluster version %d",
	InvalidLock:            "the lock is invalid",
	LockExpired:            "the end of the lock has passed",
	LockNotFound:           "no lock is named %.128q",
	TooManyLocks: "at most %d locks are allowed, " +
		"with a total of %d conditions and %d regular expressions: delete or combine some",
	TooManyLockGroups: "all locks together have at most %d conditions on groups: " +
		"lock a group that contains the others, or delete a lock",
	TooManyLockSearches: "all locks together may search at most %d texts with contains: delete some, " +
		"or compare with ==",
	OrphansEscapeLock: "the lock %q covers the token with its descendants, and orphans would escape it: " +
		"revoke the whole tree, or delete the lock first",
	JoinEscapesLock: "the lock %q suspends the token %s, and would no longer match it as a key of that customer: " +
		"change or delete the lock first",
	RenamingEscapesLock: "the lock %q depends on the name %q, which would end with this change: " +
		"write the lock with the ID instead of the name, or delete it first",
	NoticeUnsupported:        "a notice needs cluster version %d",
	NoticeDialectUnsupported: "the notice needs cluster version %d",
	NoticeName:               "a notice needs a name of at most %d bytes",
	NoticeLeadTime:           "before: a duration from 1s to 100 years is needed, such as 72h",
	NoticeReceiverTooLarge:   "the URL and its settings have %d bytes, at most %d are allowed",
	TooManyNotices:           "there are %d notices: delete one first",
	NoticeNotFound:           "no notice %q",
	NoticeRecordTooLarge:     "the record of notice %q is too large",

	// Policies, roles and settings.
	PolicyWithoutName:         "a policy needs a name",
	PolicyNotWritable:         "cannot update %q policy",
	PolicyNotDeletable:        "cannot delete %q policy",
	DefaultPolicyNotDeletable: "cannot delete default policy",
	PolicyOptionsUnsupported:  "the expiry and check-and-set of policies need cluster version %d",
	DefaultPolicyExpires:      "the default policy cannot expire: give its rules an expiration instead",
	PolicyExpired:             "refusing to update policy as expiration time has already elapsed",
	PolicyNeedsCAS:            "check-and-set parameter required for this call: send the policy's version as cas",
	PolicyExists:              "check-and-set parameter set to -1 on existing entry",
	PolicyVersionDiffers:      "check-and-set parameter did not match the current version: read the policy again",
	RoleWithoutName:           "a role needs a name",
	SettingUnsupported:        "a setting needs cluster version %d",
	SettingKeyLength:          "the key of a setting must have 1 to %d bytes, but this one has %d",
	SettingTooLarge:           "%q has %d bytes, at most %d are allowed",
	SettingsFull:              "the built-in configuration is limited to %d entries and %d bytes: delete some first",

	// Mounts, their storage and logins.
	IncompleteMount:          "a mount needs a type, a UUID and an accessor",
	InvalidMount:             "a mount needs a type and a path that ends in a slash",
	DuplicateMountID:         "another mount has the same UUID or accessor",
	DuplicateDisabledMountID: "a disabled mount has the same UUID",
	TooManyMounts:            "the cluster has reached its limit of %d mounts: disable some first",
	MountPathTooLong:         "a mount's path may have at most %d bytes, but this one has %d",
	InvalidMountPath:         "a mount's path must end in a slash and have no empty segments: %q",
	ReservedMountPath:        "nothing can be mounted at %q: %s belongs to the server",
	MountPathInUse:           "path is already in use at %s",
	MountNotFound:            "no mount at %s",
	MountIdentityChanged:     "the type and the accessor of a mount cannot be changed",
	TokenMountNotRemovable:   "token credential backend cannot be disabled",
	RemountSourceNotFound:    "no matching mount at %q",
	MountNotMovable:          "cannot remount %q",
	RemountAcrossAuth:        "cannot move a mount into or out of auth/: from %q to %q",
	MountPathTaken:           "another mount is at %s",
	StorageKeyLength:         "a storage key must have 1 to %d bytes, but this one has %d",
	StorageKeyEmptySegment:   "a storage key must have no empty segment: %q",
	StorageValueTooLarge:     "a stored value may have at most %d bytes, but the value of %q has %d",
	StorageFull:              "the storage of the mount is full: it may hold at most %d bytes",
	SeveralEffects:           "a transaction may have only one effect besides its writes",
	TooManyTransactionItems:  "a transaction may have at most %d reads, listings and writes",
	TransactionTooLarge:      "a transaction may write at most %d bytes, but this one writes %d",
	UnknownWriteKind:         "unknown kind %d of a write",
	PrepareWithEffect:        "the first step of a change cannot create or renew a token",
	LoginTokenWithParent:     "the token of a login must be an orphan",
	LoginTokenOfOtherMount:   "the token of a login must name the mount of that login",
	LoginTokenPath:           "the token of a login must have a source path below its mount",
	UserNameLength:           "a user's name must have 1 to %d bytes, but this one has %d",

	// Leases.
	LeaseOfLastUse: "Secret cannot be returned; token had one use left, " +
		"so leased credentials were immediately revoked.",
	LeaseWithoutCaller:   "a lease must belong to a service token",
	LeaseNotFound:        "lease not found",
	NotRenewable:         "lease is not renewable",
	PastMaxTTL:           "past the max TTL, cannot renew",
	RevocationNotFound:   "lease %q has no pending revocation",
	TooManyEndedOwners:   "one command may end the leases of at most %d tokens",
	LeaseOutsideMount:    "the ID of a lease must be below its mount %q, which must be a secrets engine",
	InvalidLeaseTTL:      "the TTL of a lease must be positive and at most its maximum TTL, but they are %s and %s",
	DuplicateLeaseID:     "another lease has this ID",
	LeasesFull:           "the cluster has reached its limit of leases: revoke some, or try again later",
	TooManyLeasesOfToken: "this token has reached its limit of leases: revoke some, or use another token",
	IntentNotFound:       "the secret cannot be returned, because its lease expired or was revoked meanwhile",
	InvalidLease: "a lease needs an ID with a slash in it, an owner, a mount and a TTL, " +
		"and must not exceed the size limits",

	// Cubbyholes and wrapped responses.
	CubbyholeWithoutCaller:  "only a service token has a cubbyhole",
	CubbyholeTooManyEntries: "the cubbyhole is full: it may hold at most %d entries",
	CubbyholeTooLarge:       "a cubbyhole may hold at most %d bytes, but with this entry it would have %d",
	CubbyholesFull: "the cubbyholes of all tokens have reached their total limit of %d MiB: " +
		"delete unused entries, or try again later",
	CubbyholeOverShare: "the cubbyholes of all tokens use %d MiB, and too little room is left for this one: " +
		"write less, delete unused entries, or try again later",
	WrappedOverShare: "the wrapped responses that this token has made use %d KiB, " +
		"which is its share of the remaining room: unwrap or revoke some, or try again later",
	InvalidWrapTTL: "the TTL of a wrapped response must be positive and at most %s, not %s",
	NotWrapping:    NotWrappingText,

	// Sessions and idempotency keys.
	ZeroSession:       "a proposal session needs an ID",
	TooManySessions:   "the nodes have opened more than %d proposal sessions within %s",
	SessionNotOpen:    "the proposal session of this node is not open",
	SequenceAnswered:  "the node has already received the result of this proposal",
	SessionWindowFull: "this node has too many proposals in progress: try again later",
	KeyWithoutCaller:  "an idempotency key needs a service token",
	KeyReused: "this idempotency key was used for another request within the last %s: " +
		"a new request needs a new key",
	TooManyKeysOfToken: "this token has reached its limit of %d idempotency keys or %d MiB of stored responses " +
		"within the last %s: wait until its oldest key expires, use another token, or send the request without a key",
	KeysOverShare: "the store of idempotency keys is almost full, and this token has used its share: " +
		"wait until its oldest key expires (after %s), use another token, or send the request without a key",
	KeysFull: "the store of idempotency keys has reached its limit of %d MiB within the last %s: " +
		"send the request without a key, or try again later",

	// Audit devices.
	InvalidAuditDevice:  "an audit device needs a type and a path that ends in a slash",
	AuditPathInUse:      "path already in use: invalid configuration",
	TooManyAuditDevices: "there are %d audit devices, at most %d are allowed",
	InvalidAuditHeader:  "an audited header needs a name in lower case",
	TooManyAuditHeaders: "%d headers are audited, at most %d are allowed",

	// The cluster.
	AlreadyInitialized:          "cluster is already initialized",
	ClusterWithoutID:            "a cluster needs an ID",
	ClusterWithoutDefaultPolicy: "a cluster needs the %q policy",
	InvalidFirstToken:           "the first token must be an orphan with the root policy that never expires",
	FirstTokenNotCreated:        "first token: %v",
	MemberWithoutID:             "a member needs an ID",
	SuffrageUnsupported: "promoting and demoting a node needs cluster version %d: " +
		"finish the upgrade of all servers first",
	InvalidSuffrage:            "node %q cannot be promoted or demoted before it has reported to the leader",
	IncompleteAdmission:        "admitting a node needs its ID and the ID of its data directory",
	AutopilotThreshold:         "last_contact_threshold and dead_server_last_contact_threshold must be positive",
	AutopilotStabilizationTime: "server_stabilization_time cannot be negative",
	AutopilotMinQuorum: "min_quorum must be set when cleanup_dead_servers is set and it should at least be " +
		"%d; cleanup_dead_servers: %t, min_quorum: %d",
	JoinTokenWithoutHash: "a join token needs a hash",
	InvalidJoinTTL:       "the TTL of a join token must be positive and at most %s",
	DuplicateJoinToken:   "this join token already exists",
	TooManyJoinTokens:    "the cluster has reached its limit of %d join tokens: wait until some expire",
	JoinWithoutNodeKey:   "using a join token needs the key of the joining node",
	UnknownJoinToken:     UnknownJoinTokenText,
	JoinTokenUsed: "the join token was used already, and admits only one node: " +
		"create another with `grove operator join-token` on a member",
	TrustOutOfOrder: "the list of trusted authorities is at version %d, " +
		"so the next step of the rotation cannot have version %d",
	InvalidTrust: "the list of trusted authorities is invalid: version %d, %d authorities, " +
		"issuer number %d",
	KeyringBeforeInit:  "the cluster must be initialized before a data key is added",
	KeyringFull:        "the keyring has reached its limit of %d terms",
	InvalidDataKey:     "a data key must name its seal key and have 1 to %d sealed bytes",
	SealKeyUnsupported: "wrapping or rotating the seal key needs cluster version %d",
	InvalidSealKey: "the data keys and the wrapped seal key must be complete, " +
		"and the latter may have at most %d bytes",
	UnsealKeysUnsupported: "changing the unseal keys needs cluster version %d",
	InvalidUnsealKeys: "the description of the unseal keys must be complete, " +
		"with at most %d keys and a threshold up to their number",
	RotationInterval:   "interval must be greater or equal to %s",
	RotationOperations: "max_operations must be in the range [%d,%d]",
	InvalidCheckpoint:  "the checkpoint at index %d cannot be confirmed at index %d",
	ScheduleName:       "a configuration of automatic snapshots needs a name of at most %d bytes",
	ScheduleInterval:   "interval %s: %s or more is allowed",
	ScheduleRetain:     "retain %d: 1 to %d is allowed",
	SchedulePathPrefix: "path_prefix: a folder of at most %d bytes is needed",
	ScheduleFilePrefix: "file_prefix %q: a name without slashes, *, ? and [ is needed",
	TooManySchedules:   "there are %d configurations of automatic snapshots: delete one first",
	S3Unsupported:      "snapshots in S3 need cluster version %d: finish the upgrade of all servers first",
	UndoUnsupported:    "an undo needs cluster version %d: finish the upgrade of all servers first",
	EraUnsupported:     "a calendar needs cluster version %d: finish the upgrade of all servers first",
	ArchiveUnsupported: "an archive needs cluster version %d: finish the upgrade of all servers first",
	InvalidArchive: "an archive needs a folder or a bucket, texts of at most %d bytes, " +
		"and a certificate, credentials and keys of at most %d bytes",
	ArchiveInterval:  "retention and base_interval must be at least %v",
	ArchiveStopAfter: "stop_after needs has_standby=true, and must be 0 or at least %v",
	NotPrimary:       "this cluster is not the primary: send the request to the other site",
	InvalidS3Target: "a schedule for S3 needs a bucket, texts of at most %d bytes, " +
		"and a certificate and credentials of at most %d bytes",
	ScheduleNotFound:       "no automatic snapshots are configured under the name %q",
	BudgetUnsupported:      "a memory budget needs cluster version %d",
	InvalidBudget:          "a memory budget must be between 1 MiB and 1 PiB",
	BudgetFull:             budgetFull,
	BudgetFullForKey:       budgetFull + ". Lookups, renewals and revocations go on without an idempotency key",
	AutomaticBudgetRemedy:  makeRoom + "give the nodes more memory" + showUsage,
	ConfiguredBudgetRemedy: makeRoom + "raise the budget" + showUsage,

	SecretsUnsupported:     "KV mounts need cluster version %d: finish the upgrade of all servers",
	SecretNameLength:       "the name of a secret must have 1 to %d bytes, not %d",
	InvalidSecretName:      "%q is no name of a secret: a name has no empty segment, and no slash at either end",
	CASMismatch:            "check-and-set parameter did not match the current version",
	CASRequired:            "check-and-set parameter required for this call",
	UnboundSecret:          "a sealed value or its binding is missing",
	TooManyVersions:        "one request may name at most %d versions",
	MetadataCASRequired:    "metadata check-and-set parameter required for this call",
	MetadataCASOfNewSecret: "metadata_cas must be 0 when creating new metadata",
	MetadataCASMismatch:    "metadata check-and-set parameter does not match the current version",
	MixedSelections:        "from and to must both be folders, which end in a slash, or both be secrets",
	OverlappingSelections:  "from and to overlap: neither may be or contain the other",
	SecretExists: "the secret %q exists, and nothing was done: delete it first, " +
		"or choose another destination",

	AdoptionUnsupported:  "adopting tokens needs cluster version %d: finish the upgrade of all servers first",
	AdoptionTooLarge:     "the configuration or the update of the adoption is too large",
	AdoptionEnded:        "tokens are not adopted now",
	NotAdoptable:         "root tokens, expired tokens and tokens with a limited number of uses are not adopted",
	AdoptionBarred:       "the token has died in this cluster, or a revocation here covers it",
	TooManyAdoptions:     "%d tokens were adopted, which is the limit",
	AdoptedEntityMissing: "the entity of the token does not exist here: run grove migrate again",
	AdoptionGainsPolicy:  "the entity of the token has the policy %q here, but not at the old server",

	SecretImportUnsupported: "importing secrets needs cluster version %d: finish the upgrade of all servers first",
	SecretImportGap: "version %d would leave a gap in the history of the secret, " +
		"or make it longer than %d versions",

	QuotaUnsupported:   "quotas need cluster version %d: finish the upgrade of all servers first",
	InvalidQuota:       "the quota has an invalid field, or its mount does not exist",
	QuotaScopeTaken:    "quota rule with similar properties exists under the name %q",
	TooManyQuotas:      "there are %d quotas of this type: delete one first",
	InvalidExemptPaths: "a list of exempt paths may have %d entries of 1 to %d bytes",

	LeaseQuotaExceeded: "request path %q: lease count quota exceeded: " +
		"the quota %q has reached its limit of %d; revoke tokens or leases, or wait until some expire",
	EntityLeaseQuotaExceeded: "request path %q: lease count quota exceeded: the quota %q has reached its limit of %d " +
		"for the entity %s; revoke its tokens or leases, or wait until some expire",

	OwnTreeUnsupported: "revoking and locking one's own tokens needs cluster version %d: " +
		"finish the upgrade of all servers first",
	TooManyOwnTargets:   "one request revokes at most %d of your trees: narrow the filter, or revoke their parent",
	TooManyHolderLocks:  "a holder may keep %d trees locked: lift a lock, or lock their parent instead",
	LockedTreesTooLarge: "a holder's lock covers at most %d tokens: lock smaller trees, or revoke them",
	TooManyLocksOfToken: "one of the tokens already has %d locks of holders, and is suspended by them: lift one first",
	NoOwnLock: "none of your tokens with this accessor has a lock that you may lift; " +
		"lookups name the locks of ancestors and administrators, too",
	NoHolderLock: "no holder has attached a lock to a live token with this accessor",

	BudgetsUnsupported: "token budgets need cluster version %d: finish the upgrade of all servers first",
	InvalidTokenBudget: "a token budget has limits of at most %d, and a refill only with a limit of requests",
	BudgetsTooDeep: "a token can be in at most %d nested budgets: create it without a budget, " +
		"or with a token higher up in the tree",
	BudgetTokensFull: "token budget exhausted: the budget %s allows %d living tokens; revoke one first",
	BudgetSpent:      "token budget exhausted: the budget %s has %d of %d requests left, and does not refill",
	BudgetSpentUntil: "token budget exhausted: the budget %s has %d of %d requests left, and refills at %s",
	CostExceedsBudget: "token budget exhausted: the request costs %d, " +
		"and the budget %s has only %d requests when it is full",
	BudgetNotFound:      "no token budget has the ID %s: a budget ends with its last token",
	OwnBudget:           "a token cannot change the budget %s, because it is in that budget: use a token outside of it",
	CallerWithoutBudget: "the token has no budget to spend",

	CustomersUnsupported: "plans and customers need cluster version %d: finish the upgrade of all servers first",
	InvalidPlan: "invalid plan: its name has up to 64 lower-case letters, digits, dots, hyphens and underscores, " +
		"max_cost is at least 1, warn_percent is at most 100, and rate_interval is between 1s and 24h",
	TooManyPlans:    "a cluster can have at most %d plans",
	PlanNotFound:    "no plan is named %q: create it at sys/grove/plans",
	PlanInUse:       "the plan %q still has customers (%d): move them to another plan first",
	InvalidCustomer: "the name of a customer has 1 to %d bytes",
	SimilarCustomer: "the name %q is too similar to that of the customer %q: use that spelling, or another name",
	UnknownCustomer: "the role %q issues keys only to existing customers, and none is named %q",
	KeyLeavesBudget: "a key of the role %q would leave the budget of your token: " +
		"a token with a budget can issue such keys only to its own customer",
	CustomerKeysFull: "the customer %q (budget %s) has reached the limit of %d keys of the plan %q: revoke one first",
	CustomerHasKeys:  "the customer %q (budget %s) still has keys (%d): revoke them first",
	CustomerHasUsage: "the customer %q has recorded usage, which would be missing from all months: " +
		"keep it without keys, or delete it with erase_usage",
	CallerIsCustomer: "the token of a customer cannot change plans or customers",
	BudgetOfCustomer: "the budget %s belongs to the customer %q: change its plan instead",

	InvalidBudgetHistory: "a budget that warns or keeps periods needs requests and a refill, warn_percent is at " +
		"most 100, and kept_periods at most %d: set both to 0 to end the refills",
	CustomerNeedsPlan:   "no customer is named %q: create it first, or name the plan of a new customer",
	TooManyJoiningKeys:  "the customer %q would have %d keys, and the plan %q allows %d",
	JoiningTreeTooLarge: "a key joins a customer with its descendants, which may be %d tokens with %d bytes: revoke some",
	KeyOfAnotherCustomer: "the token %s belongs to another customer, or has another one in its metadata or in " +
		"that of its creator: replace it with a new key",
	TokenIsNoKey: "the token %s cannot join a customer: it is a root token, a wrapping token, your own, or that of " +
		"a login, whose holder could log in again",
	JoiningBudgetShared: "the budget %s also has tokens outside of this key's tree, for which the customer would " +
		"pay: revoke them, or replace the key with a new one",

	KeysUnsupported: "key prefixes and rotations need cluster version %d: " +
		"finish the upgrade of all servers first",
	InvalidKeyPrefix:      "the prefix of the key is invalid",
	WrappingTokenRotated:  "a wrapping token cannot be rotated: use sys/wrapping/rewrap",
	RotationWithLastUse:   "the rotation was the token's last use, so nothing is left for a new key",
	ReissueWithoutOverlap: "reissue needs a rotation whose overlap is running: rotate the token without it",
	OverlapRunning: "the token was rotated already, and its previous key works until %s: wait or revoke that " +
		"key; if the new key is lost, replace it with reissue; an overlap of 0 ends both keys now",

	UsageUnsupported: "tracking the usage of tokens needs cluster version %d: " +
		"finish the upgrade of all servers first",
	TooManyUsageReports: "one command records the usage of at most %d tokens",
	ImportUnsupported:   "the import of keys needs cluster version %d: finish the upgrade of all servers first",
	InvalidImport:       "one command imports at most %d keys, as orphans of a role and without the policy root",

	CreatorUnsupported: "the creator of a wrapping token needs cluster version %d: " +
		"finish the upgrade of all servers first",

	OriginsUnsupported:    "origins and incidents need cluster version %d: finish the upgrade of all servers first",
	InvalidIncidentName:   "the name of an incident has 1 to 64 letters, digits, dots, dashes and underscores",
	InvalidIncidentReason: "the reason of an incident has at most %d bytes, without control characters",
	InvalidIncidentSource: "an incident needs a source of at most %d bytes, and spares at most %d branches",
	TooManyIncidents:      "%d incidents are open or were closed within a year: release one that has not ended",
	IncidentNotFound:      "no incident has this name",
	IncidentEnded:         "the incident %q was ended, which is final: give a further incident another name",
	IncidentCoversCaller: "your own token descends from this source and would stop working: " +
		"spare it, or use a token from another source",
	SourceContained:   "permission denied: the source of this credential is locked by %q",
	InvalidEndingStep: "a step needs an incident that was ended, and has at most %d credentials",

	CreatorNotActive: "permission denied: the token cannot create tokens, " +
		"because the entity of its creator is disabled or deleted",
	LeaseQuotaReserved: "request path %q: lease count quota exceeded: the quota %q keeps its places above %d for " +
		"logins and callers with sudo; revoke tokens or leases, or wait until some expire",
	WrappingShareExceeded: "request path %q: lease count quota exceeded: " +
		"the quota %q allows one tree of tokens %d wrapping tokens; unwrap some, or wait until they expire",
	ConsentShareExceeded: "request path %q: lease count quota exceeded: the quota %q keeps its other places for " +
		"logins and other applications; reuse the token of an exchange, or revoke it after its use",
	LeaseQuotaRecounting: "the lease count quotas have changed, " +
		"and the cluster is counting their tokens and leases: try again",

	MFAUnsupported: "multi-factor authentication needs cluster version %d: " +
		"finish the upgrade of all servers first",
	MFAChoice: "%s must be one of %s",
	MFARange:  "%s must be between %s and %s",
	MFAName: "%s needs 1 to %d bytes, without colons, commas, " +
		"control characters and spaces at its ends",
	MFAIssuer:                   "issuer must be set, to at most %d bytes without colons and control characters",
	MFAEnforcementWithoutMethod: "mfa_method_ids needs at least one method",
	MFAEnforcementWithoutTarget: "one of auth_method_accessors, auth_method_types, " +
		"identity_group_ids and identity_entity_ids must have an entry",
	MFAEnforcementList:     "each list of an enforcement may have %d distinct entries of up to %d bytes",
	MFAInvalidSecret:       "the TOTP secret has no ID or no key of a valid size",
	TooManyMFAMethods:      "there are %d MFA methods: delete one first",
	TooManyMFAEnforcements: "there are %d login enforcements: delete one first",
	MFAMethodInUse:         "the login enforcement %q uses this method: change or delete it first",
	MFAMethodNotFound:      "no MFA method has the ID %q",
	MFAInvalidAttempts:     "the passcodes of the login do not fit its entity or its enforcements",
	MFARequestEnded:        "invalid request ID: the login has expired or was completed already; log in again",
	MFAWrongPasscode:       "the MFA passcode is wrong",
	MFAUsedPasscode:        "the MFA passcode was already used: wait for the next one",
	MFALockedOut:           "the maximum TOTP validation attempts were exceeded: try again in %s",
	MFAMergeConflict: "conflicting MFA secrets: several of the entities have one for the method %q; " +
		"destroy all but one, or set force to keep that of the first entity, starting with to_entity_id",

	RecoveryUnsupported:  "recovering from an archive needs cluster version %d",
	DrillsWithoutArchive: "this cluster has no archive: enable one before you schedule its drills",
	TooManyStages:        "%d recoveries are unfinished: repeat them, or wait until they have expired",
	StageExceedsBudget:   "the content does not fit into the memory budget: raise the budget, and try again",
	OwnerNotReturned:     "the object to which these entries belong has not returned",
	InvalidRecovery:      "the content of the recovered object is invalid",
	RetentionUnsupported: "retained mounts need cluster version %d",
	NothingRetained: "nothing of that request is retained: it has ended no protected key or issuer, is older than " +
		"seven days, or was undone or erased. `grove undo -retained` lists what is retained",
	RetainedPathTaken: "the path %q is taken by now, and nothing was done: free it, or name another one with " +
		"`grove undo -to=PATH`",
	RetainedHomeMissing: "the namespace %q was deleted since, or is not fully back: undo its deletion first, " +
		"which `grove undo` lists",
	RetainedHomeIsBack: "the namespace is back already, so its mounts return at their former paths: omit to",
	MountStillEnding: "the leases or certificates of the disabled mount are still being revoked: " +
		"try again when sys/grove/revocations no longer lists them",

	GroupCASUnsupported: "conditional writes of groups need cluster version %d: finish the upgrade of all servers first",

	ConstraintsUnsupported: "bindings, audiences and actors need cluster version %d: finish the upgrade of all servers first",
	InvalidConstraints:     "a token may have %d audiences and %d actors, each of 1 to %d bytes without control characters",
	BindingDiffers:         "the caller is bound to a client certificate, so it can obtain only tokens that are bound to the same key",
	AudienceExceedsCreator: "the caller has an audience, so it can obtain only tokens with that audience or a part of it",
	ActorsDiffer:           "the caller has a chain of actors, so it can obtain only tokens that keep this chain",
	InvalidScope:           "a scope has at most %d policies, with printable names of at most %d bytes, and can shrink %d times",
	ScopeExceedsCreator:    "the caller has a scope, so it can obtain only tokens with that scope or a part of it",

	PluginFenced:       "this process of the plugin no longer serves its mount",
	PluginMountGone:    "the mount of the plugin no longer exists",
	TooManyPluginPaths: "the special paths of a plugin may take %d bytes",
	InvalidPluginCall:  "the call of a plugin needs a new ID below its mount, and a path of less than %d bytes",
	TooManyIntents: "the mount %s has %d requests without an answer: " +
		"review and dismiss them at sys/grove/plugin-intents",

	PluginsUnsupported: "plugins need cluster version %d: finish the upgrade of all servers first",
	InvalidPluginName: "a plugin has the type auth, database or secret, and a name of 1 to %d letters, digits and " +
		"characters of -_. that does not start with a dot",
	InvalidPluginCommand: "a plugin needs a command, which may have %d bytes with its arguments and environment",
	TooManyPlugins:       "the catalog may have %d registrations: deregister the versions that no mount uses",
	PluginPinned:         "cannot deregister the %s, which is pinned: change or delete sys/plugins/pins/%s/%s first",
	PinnedPluginNotFound: "cannot pin the %s, which is not in the catalog: register it first",

	TakeoverUnsupported: "a takeover needs cluster version %d: finish the upgrade of all servers first",

	CertificatesUnsupported: "certificates need cluster version %d",

	ScheduleFoldersUnsupported: "recognizing the folders of schedules needs cluster version %d",

	InvalidCertificate: "a stored certificate needs an issuer, an expiry after 1970 and a serial number of 1 to %d bytes, " +
		"and may have %d bytes with its names",
	NamespacesUnsupported: "namespaces need cluster version %d: finish the upgrade of all servers",
	InvalidNamespaceName: "the name of a namespace has 1 to %d letters, digits, _, - and dots, does not start with a dot, " +
		"and is none of %s",
	IncompleteNamespace:       "the namespace lacks a new ID, its default policy, its token store or the key of its lock",
	TooManyNamespaces:         "a cluster has at most %d namespaces, which nest at most %d deep",
	NamespaceMetadataTooLarge: "the custom_metadata of a namespace may have at most %d bytes",
	AllowanceTooLarge:         "each list of a namespace's allowance has at most %d entries of 1 to %d bytes",
	NamespaceNotFound:         "namespace not found",
	NamespaceLocked:           "the namespace %q is already locked",
	NamespaceNotLocked:        "the namespace %q is not locked",
	NamespaceReturning:        "an undo has not yet brought back all of the namespace %q: repeat the undo, or delete the namespace",
	NamespaceStillEnding:      "the content of the deleted namespace %q is still being removed: repeat the undo",
	WrongUnlockKey:            "incorrect unlock key for the namespace %q",
	NamespaceHasChildren:      "the namespace %q has child namespaces: delete them first",
	PathOfNamespace:           "path is already in use by the namespace %q",
	RootPolicyInNamespace:     "the policy root exists only in the root namespace: name the policies of the token",
	CreationBelowNeedsSudo:    "root or sudo privileges required to create a token in a child namespace",
	CreationBelowWithLimits: "a token with inline rules, ceilings or a scope cannot create tokens in a child namespace, " +
		"where these would not hold",
	IdentityOfOtherNamespace: "this namespace has no entity, group or alias with the ID %s",

	NamespaceMemoryFull: "the namespace %q has reached its limit of %s of memory: delete data or revoke tokens, " +
		"or ask the administrator of its parent for more",
	NamespaceMountsFull: "the namespace %q has reached its limit of %d mounts, as which each namespace also counts: " +
		"remove one, or ask the administrator of its parent for more",
	NamespaceTokensFull: "the namespace %q has reached its limit of %d tokens: revoke some, " +
		"or ask the administrator of its parent for more",
	LimitsOfNoChild:         "only the parent of a namespace sets its limits",
	InvalidNamespaceLimits:  "a limit is 0 for the default, or a number of at most 2^50; that of memory is at least 1 MiB",
	LockedFromAbove:         "the lock of %q was set from a namespace above yours, so only its unlock_key opens it",
	TooManyMFAMethodsOfTeam: "the namespace %q and all below it may have %d MFA methods together",
	TooManyIntentsOfTeam:    "the team has reached its limit of %d leases in creation: try again later",

	TooManyCertificateChanges: "one request may change %d certificates and issuers",
	DuplicateSerial:           "the mount already has a certificate with the serial number %s",
	TiedToBatchToken: "the certificates of this role end with their token, which must be stored: " +
		"use a service token instead of a batch token",
	TiedToLastUse: "the certificates of this role end with their token, and this request is its last use: " +
		"use a token with more uses",
	CertificateShareExceeded: "the unexpired certificates of this entity or token take %s, more than its share of the " +
		"memory, and revoking frees none: wait until some expire, use a role with no_store, or raise the memory budget",
	CertificatesFull: "the unexpired certificates take %s, but may have only half of the memory budget, and revoking " +
		"frees none: raise the memory budget, use a role with no_store, or wait until some expire",
	InvalidNoticeSubject: "a notice has the subject tokens and may have a filter, or has the subject certificates or " +
		"issuers and may have a mount, role and certificate_name of up to %d bytes, " +
		"or has the subject customers, budgets or requests and none of these",

	// Tickets, offers and access requests.
	TicketsUnsupported: "tickets and access requests need cluster version %d: finish the upgrade of all servers first",
	InvalidTicket:      "a ticket needs a purpose in lower-case letters that access requests do not use, and lasts at most %s",
	TicketNotFound:     "the ticket is unknown, spent, expired or suspended",
	TicketRotated:      "a ticket cannot be rotated",
	NotOwnLogin: "this needs a person's own login: a service token with an entity, straight from userpass, LDAP, " +
		"OIDC or GitHub, that no other token has made or rotated. A login from before the upgrade must be repeated",
	LoginWithoutAccount: "this needs a person's own login, and the login method has named no person's account: use a " +
		"service token of userpass, LDAP, OIDC or GitHub, and repeat a login from before the upgrade. LDAP must return " +
		"the user's entry: configure binddn and bindpass, or let users read their own entries below userdn. " +
		"With upndomain, log in with the name in your userPrincipalName",
	LoginOfOtherNamespace: "this needs a login of the namespace itself, and the token belongs to another one",
	LoginWithLimitedUses:  "this needs a login without a limit on its uses",
	OfferName:             "the name of an offer has 1 to %d bytes, without slashes and control characters",
	OfferPolicies:         "an offer needs at least one policy, and never has root or response-wrapping",
	OfferDuration:         "the max_ttl of an offer is between 1s and %s",
	OfferApprovals:        "an offer requires 1 to %d approvals",
	OfferDescription:      "the description of an offer has at most %d bytes",
	OfferByCollectedToken: "the token of an approved request may not change offers: use your own login",
	OfferNotFound:         "there is no offer with that name",
	InvalidReason:         "a reason is a text of at most %d bytes, and a request needs one",
	RequestDuration:       "the offer allows a ttl between 1s and %s, not %s",
	TooManyRequests:       "a person may have %d pending access requests: withdraw or collect one",
	RequestNotFound: "no such access request is pending: it was collected, denied or withdrawn, it or its login has " +
		"ended, its offer or a policy of that has changed, or the cluster was restored. Ask again",
	SelfApproval: "nobody approves their own request: your login and the requester's have the same entity, " +
		"or the same account in a directory",
	AlreadyApproved:         "you have already approved this request",
	TooManyApprovals:        "the request already has %d approvals",
	CollectorIsNotRequester: "only the login that has made a request can collect its token",
	RequestSuspended:        "a lock or an incident suspends the request",
	NotApproved:             "the request needs %d approvals by other people whose logins still work, and has %d",
}
