package history

// Topic is the kind of an item. An item is something that all nodes must accept from its issue to
// its end, within its rules and its uses, and must refuse otherwise. One client makes all requests
// about an item, and an item depends on no other.
type Topic string

// The topics.
const (
	// NarrowedTokens are a token with inline rules, and its children, orphans and batch tokens. They
	// end when the entity of their creator is disabled.
	NarrowedTokens Topic = "narrowed-tokens"
	// BoundTokens are a token that is bound to a key, the result of its exchange, and that token's
	// descendants. They end with the first one. A request without the key is a misuse.
	BoundTokens Topic = "bound-tokens"
	// TeamToken is the administrator of a namespace. Its issue is the end of a lock, and it ends with the deletion
	// of the namespace. A request under that lock or across two namespaces is a misuse.
	TeamToken Topic = "team-token"
	// LockedTeam is such a token that ends with a lock of its namespace. No restore undoes its end.
	LockedTeam Topic = "locked-team"
	// ImportedKeys are the keys of one import. They end with their revocation.
	ImportedKeys Topic = "imported-keys"
	// Passcode is a TOTP passcode, which has one use. A login without it is a misuse.
	Passcode Topic = "passcode"
	// ApprovedRequest is an access request. Its issue is the approval, and its one use collects the token. Every
	// restore ends it. An approval by the requester and a collection by the approver are misuses.
	ApprovedRequest Topic = "approved-request"
	// AuthorizationCode is a code of the OIDC provider. Its one use redeems it. It lasts for a minute, and every
	// restore ends it. A request with the code as its token is a misuse.
	AuthorizationCode Topic = "authorization-code"
	// AccessTokens are a sign-in and a consent of one login, with which they end. A request at an entrance for
	// which they are not meant is a misuse.
	AccessTokens Topic = "access-tokens"
	// ContainedLogin is all that descends from a stolen login, until an incident contains it.
	ContainedLogin Topic = "contained-login"
	// StolenLogin is the same credentials from their release, if there is one, until an incident ends them.
	StolenLogin Topic = "stolen-login"
	// Bystanders are another login of the same account, and a spared branch of the stolen one. They never end.
	Bystanders Topic = "bystanders"
	// TheftReport is the secrets that a thief has read. A use builds the report from the audit records,
	// which must have exactly those. No restore undoes it.
	TheftReport Topic = "theft-report"
	// SealedSecret is a secret that is written once. A use is a read that must return its value.
	SealedSecret Topic = "sealed-secret"
	// Ciphertext is the result of an encryption. A use is a decryption that must return its plaintext.
	// No restore undoes it.
	Ciphertext Topic = "ciphertext"
	// RetainedKey is a transit key whose mount was disabled. Its issue is the undo of that request, and a use
	// is a decryption. Any answer to the undo issues it, because only a repeat may be refused.
	RetainedKey Topic = "retained-key"
	// Certificate is an X.509 or SSH certificate that ends with the revocation of its serial. A use
	// succeeds if a node calls it good. No restore undoes its issue or its end.
	Certificate Topic = "certificate"
	// TiedCertificate is a certificate that ends with the revocation of its token or of that token's
	// parent. A restore may end it too, and never undoes its end.
	TiedCertificate Topic = "tied-certificate"
	// StoredBackups are the backups that a schedule has reported so far. A use verifies the objects in
	// the bucket, and involves no node.
	StoredBackups Topic = "stored-backups"
	// ArchivedMoment is a log index with the state hash that a majority of the nodes had there. A use
	// restores that moment from the archive, and must get the same hash. No restore undoes it.
	ArchivedMoment Topic = "archived-moment"
	// UndoneTree is a tree of tokens that was revoked by mistake. Its issue is the undo of that request.
	UndoneTree Topic = "undone-tree"
	// Bystander is a token that was created, or revoked on purpose, between a mistake and its undo.
	Bystander Topic = "bystander"
	// PluginSecret is a value that a plugin hands out once. No restore undoes its issue or its use.
	PluginSecret Topic = "plugin-secret"
	// OutsideUsers are the accounts that a plugin makes for one token. Each issue asks for another one, and they end
	// with the token. They have no use: the audit looks for them.
	OutsideUsers Topic = "outside-users"

	// The items of an adoption have no IssueItem: their first successful use adopts them.

	// OldToken is a token of the old server. It ends with its revocation in the cluster.
	OldToken Topic = "old-token"
	// OldPassword is a password of the old server. It ends when the user gets another in the cluster.
	OldPassword Topic = "old-password"
	// OldSecretID is a secret ID of the old server with a few uses. It may be destroyed in the cluster.
	OldSecretID Topic = "old-secret-id"
)

// IsTicket reports whether every restore ends the items of the topic.
func (t Topic) IsTicket() bool { return t == ApprovedRequest || t == AuthorizationCode }

// Source is the place at which a use asks for the status of a certificate.
type Source string

// The sources.
const (
	OCSP           Source = "ocsp"
	StoredStatus   Source = "cert" // the route cert/SERIAL
	RevocationList Source = "list" // the CRL or the KRL
)
