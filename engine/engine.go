package engine

import (
	"context"
	"crypto/tls"
	"io"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine/password"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/token"
)

// Method is a login method. One value serves all mounts of its type, and is safe for concurrent
// use.
type Method interface {
	// Paths returns the method's paths. It is called once, and the result must not vary.
	Paths() []Path
	// Renew returns the current TTLs for a token that the method issued. An error refuses the
	// renewal, for example because the role has changed or the user no longer exists.
	Renew(ctx context.Context, rq *Request, rec *token.Record) (RenewalTTLs, error)
}

// Recognizer is implemented by a login method that can check a generated secret at little cost.
type Recognizer interface {
	// Recognize returns the role whose correct, generated secret a login has, or "". It runs before
	// the rate limit and writes nothing. rq has only Storage, Now and the undecoded Values.
	Recognize(rq *Request) string
}

// RoleResolver is implemented by a login method whose roles can have quotas.
type RoleResolver interface {
	// ResolveRole returns the role that a login asks for, or "". It runs before the credentials are
	// accepted, calls no other system and writes nothing.
	ResolveRole(rq *Request) string
}

// Operation is the action that a request performs on a path.
type Operation uint8

// The operations. Write is a create or an update: Path.Exists tells them apart.
const (
	Read   Operation = 1
	Write  Operation = 2
	Delete Operation = 3
	List   Operation = 4
	Patch  Operation = 5 // Client.Sent holds the JSON merge patch; see MergePatch
)

// Handler answers one operation. It may change the state through rq.Storage and its Response only.
type Handler func(ctx context.Context, rq *Request) (*Response, error)

// Path is a URL pattern below a mount, with its fields and handlers.
type Path struct {
	// Pattern may contain variables, which become request fields. "users/{username}" matches one
	// segment of letters, digits and "_", with "-" and "." allowed inside. "{rest...}" matches the
	// rest of the path.
	Pattern string
	Fields  Fields
	// Schema replaces Fields for the path of an object that operators manage.
	Schema *Schema
	// Name, if set, returns the canonical form of a pattern variable. Policies, audit records and
	// the source paths of tokens use that form, so a client's spelling makes no difference.
	Name func(rq *Request, text string) string
	// Login paths need no token and are rate-limited per client. Those of a login method return a Login.
	// A lease engine uses one to check a credential of its own, such as a one-time password.
	Login bool
	// Sudo paths need the sudo capability.
	Sudo bool
	// Public paths need no token, and ignore one. Their handlers see the current storage, and may
	// neither write to it nor return a Login, a Secret or a Then. Login and Sudo take precedence.
	Public bool
	// Computes is true if a Write usually stores nothing, as an encryption does, or a Read may store
	// something. Its handler then sees the current storage and runs once. Unless it writes, or the
	// caller has limited uses or a budget, the request needs no log entry.
	Computes bool
	// StaleReads lets a listener with stale_reads run a Write that Computes on storage that may be old, as
	// for a decryption. The handler must make nothing that outlasts the request. After an error, or a Response
	// with a Status, it runs again on the current storage.
	StaleReads bool
	// EndsCredentials is true if the path revokes something that grants access. Rate limit quotas
	// then neither count nor refuse its requests. It has no effect on a path without a token.
	EndsCredentials bool
	// BodyType is the media type of a Write whose body is not JSON, such as an OCSP request. Such a
	// body arrives base64-encoded in the field BodyField, which Fields must declare as Text.
	BodyType string
	// LongTexts names the fields whose texts are limited only by the size of a request, and not to 1 MiB.
	LongTexts []string
	// NamesWithAt also allows "@" inside the variables of Pattern.
	NamesWithAt bool
	// Lends is true if a Read may return a Secret, and so issue a lease.
	Lends bool
	// Credentials tells which operations of a login method's path give a way to log in.
	Credentials Credentials
	// Alias returns the alias of the user or role that the path belongs to. It may be nil.
	Alias func(rq *Request) string
	// Indirect returns the values that a Write sets by way of other fields, such as the names in a CSR,
	// so that the parameter rules of policies see them. Each map holds related fields, with nil for
	// those without such a value. It runs before the request is authorized, and may be nil.
	Indirect func(rq *Request) []map[string]any
	// Exists tells an update from a create for the ACL; nil: every write is an update.
	Exists func(rq *Request) bool
	Ops    map[Operation]Handler
}

// BodyField is the field that holds a body of the type Path.BodyType.
const BodyField = "body"

// Credentials selects the operations of a path that set or reveal a way to log in. A token cannot use
// them for its own owner, unless a login has issued it.
type Credentials uint8

// The selections.
const (
	InWrites         Credentials = 0
	InWritesAndReads Credentials = 1
	NoCredentials    Credentials = 2
)

// GivesCredentials reports whether an operation on a login method's path sets or reveals a way to log in.
func (p *Path) GivesCredentials(op Operation) bool {
	return !p.Login && op != List && (p.Credentials == InWritesAndReads || p.Credentials == InWrites && op != Read)
}

// Kinds returns the fields that the path accepts.
func (p *Path) Kinds() Fields {
	if p.Schema != nil {
		return p.Schema.Kinds()
	}
	return p.Fields
}

// LowerCase is the Path.Name function for case-insensitive names.
func LowerCase(_ *Request, text string) string { return strings.ToLower(text) }

// Request is one call of a handler.
type Request struct {
	Op      Operation
	Storage *Tx
	Mount   Mount
	Values         // the fields that were sent
	Path    string // below the mount
	// Now is cluster time, like all stored instants. Calendar converts them to real time and back.
	Now      token.Instant
	Calendar token.Calendar
	Client   Client
	// Locked reports whether an alias is locked out after too many failed logins. Call it before
	// checking credentials.
	Locked func(alias string) bool
	Sealer Sealer
	Rand   io.Reader // cryptographically random
	Memo   *Memo     // see Once; may be nil
	// Outside supplies every connection and every file of the node. nil stands for the node's own.
	Outside *remote.Outside
	// Plugins returns the catalog of external plugins on the local replica. It may be nil.
	Plugins func() catalog.Table
	// PasswordPolicy returns the named policy from sys/policies/password, or nil if there is none.
	PasswordPolicy func(name string) (*password.Policy, error)
	// HasLeasesBefore reports whether the mount has leases issued before a time, including those
	// that await revocation. It scans all leases and is set only for Periodic.Due.
	HasLeasesBefore func(before token.Instant) bool
	// LeaseAlive reports whether a lease is alive and its token works. It sees every revocation and lock
	// that was acknowledged before the request. It is nil outside of the requests of clients.
	LeaseAlive func(id string) (bool, error)
	// LeaseLimit is a time that the resource of the issued or renewed lease must not outlast, not even by a
	// tolerance for clock skew. It is 0 unless the lease belongs to the token of an approved request.
	LeaseLimit token.Instant
	// ChainRevoked reports whether any mount has revoked a certificate of a verified chain, which starts
	// with the leaf. It reads the local replica, and is nil outside of the requests of clients.
	ChainRevoked func([]CertificateRef) bool
	// Makers returns the trail of the caller for a credential that the engine stores itself, or nil while the
	// cluster records no origins. It is nil outside of the requests of clients.
	Makers func(kind token.StepKind) (token.Trail, error)
	// SupportsVersion reports whether all servers support a cluster version. It is nil outside of the
	// requests of clients.
	SupportsVersion func(version uint32) bool
	// Deadlines serves NoteDeadline and CheckDeadline. It is nil outside of the requests of clients.
	Deadlines Deadlines
	// OldServer is that of a migration. It is nil outside of the requests of clients.
	OldServer OldServer
	// Certificates are those that the mount has issued. It is nil outside of the requests of clients.
	// Only a secrets engine may change them, and not together with a Secret or a Then.
	Certificates *Certificates
}

// Mount describes the mount that a request addresses.
type Mount struct {
	Path, UUID, Accessor string // Path has the form "auth/ci/"
	// DefaultTTL and MaxTTL are the mount's TTLs, capped by the system's limits.
	DefaultTTL, MaxTTL time.Duration
	Restored           Restore
}

// Restore describes the most recent snapshot restore.
type Restore struct {
	At token.Instant // 0 if there was none
	// Foreign is true if the snapshot came from another cluster, which may still use the same
	// external resources.
	Foreign bool
	// Rehearsal is true if the engine must change no password in another system; see ErrRehearsal.
	Rehearsal bool
	// Copy is true if another cluster may still use the restored resources. The engine then changes them only
	// when a request asks for that; see ErrCopy.
	Copy bool
	// Inherited is the time of the restore that has made the cluster a Copy. At may be later.
	Inherited token.Instant
}

// RestoreOf describes the last restore of a state.
func RestoreOf(v fsm.ScopeView) Restore {
	at, foreign := v.Restored()
	return Restore{At: at, Foreign: foreign, Rehearsal: v.InRehearsal(), Copy: v.IsCopy(), Inherited: v.Inherited()}
}

// Client describes the sender of a request.
type Client struct {
	Address string // with port
	// DisplayName is the name for which Grove vouches, such as "token-ci". It is empty for a login.
	DisplayName string
	// Identity has the values for Expand. It is nil on a path without a token.
	Identity Identity
	// TLS is nil without TLS. If Forwarded is set, it has only the certificates that a trusted proxy reports
	// for its client, and is nil unless the listener lets those log in.
	TLS       *tls.ConnectionState
	Forwarded bool
	Header    func(name string) string
	// LoginBar returns the bar of a credential that the engine signs for the caller. asOwner says that the
	// credential names the caller's entity. Nil stands for NoBar.
	LoginBar func(asOwner bool) LoginBar
	// WaitForCPU admits ShortWork, and Schedule the other kinds. Engines use both through
	// Request.AwaitCPU. If both are nil, there is no limit.
	WaitForCPU func(ctx context.Context) (leave func(), err error)
	Schedule   func(ctx context.Context, work Work) (leave func(), err error)
	// Reserve serves Request.ReserveMemory. If it is nil, there is no limit.
	Reserve func(bytes int64) error
	// RestrictsValues reports whether the caller's policies allow or deny certain values of a field on this
	// path. It may be nil.
	RestrictsValues func(field string) bool
	// Sent holds the request's fields before type conversion. Numbers are json.Number.
	Sent map[string]any
}

// Response is the result of a handler. A nil Response means 204 No Content.
type Response struct {
	Data     map[string]any
	Keys     []string // result of a List; empty means 404
	Login    *Login
	Secret   *Secret // lease engines only
	Warnings []string
	// Advice are warnings for a header. Unlike Warnings, they leave a 204 as it is.
	Advice []string
	// UsedAllFields drops the warning about undeclared fields, because the handler has read them from Client.Sent.
	UsedAllFields bool
	Status        int // 0: 200, or 204 without data
	// Then runs as a separate transaction after the handler's writes are replicated, and its result
	// replaces this response. Use it to store a value, such as a new password, before changing an
	// external system, or to keep the writes of a refused request. If the node crashes before Then
	// finishes, only the first handler's writes remain, and a later request must be able to resume
	// from them. Then cannot be combined with Login or Secret.
	//
	// A Then that writes nothing may return a second Then to record the outcome. The second one
	// must have no external effects, because it runs again if its reads become stale.
	Then Handler
	// Refusal is sent to the client instead of the response, but the writes are still committed.
	// Only a second Then may set it.
	Refusal error
	// Raw is a complete response body for a browser. It overrides Data and Keys.
	Raw *Raw
}

// Raw is a response body other than JSON.
type Raw struct {
	ContentType string
	// Headers are additional HTTP headers, such as Content-Security-Policy.
	Headers map[string]string
	Body    []byte
}

// Login describes the token to issue for a successful login.
type Login struct {
	TokenParams
	// Alias identifies the user and is stable across logins.
	Alias string
	// AliasData replaces the metadata of the alias, which templates can read.
	AliasData map[string]string
	// Groups are the user's groups at the method. They decide about the external groups of the entity.
	Groups []string
	// GroupSource is set by a method whose roles read Groups from different places; see
	// identity.Claim. The login then leaves the groups from the other places alone.
	GroupSource string
	// SharedAlias reports that different clients, whose groups may differ, log in under Alias. The token
	// then keeps the groups of its own login; see token.Proof.Pinned.
	SharedAlias bool
	// CountedAs is the lockout key, as in Denied.Alias. It defaults to Alias.
	CountedAs string
	// Unguessable exempts the login from the lockout. Its secret was generated, so a lockout would
	// protect nothing, and only let strangers stop its holder.
	Unguessable bool
	// DisplayName is appended to the mount path to form the token's display name.
	DisplayName string
	Metadata    map[string]string
	// Data is passed to Renew in token.Record.Login.Data. It is hidden from clients, but not
	// encrypted. A method with roles starts it with the role's name; see token.Login.Role.
	Data string
	// Chain is the verified chain of a client certificate, which starts with the leaf. The server neither
	// issues nor renews the token once a mount has revoked one of these certificates.
	Chain []CertificateRef `json:",omitempty"`
	// TrustedFrom is the index in Chain of the certificate that an operator has chosen. Only the certificates
	// before it are subject to their LoginBar.
	TrustedFrom int `json:",omitempty"`
	// Origin is the trail of the credential of the login, if the method has issued it; see Request.Makers.
	Origin token.Origin `json:",omitempty"`
	// TrailClaim is the encrypted trail in an identity token of Grove.
	TrailClaim string `json:",omitempty"`
	// JWT is the verified JWT of the login, if it has one. The server refuses it if it is one of its own
	// identity tokens, and is not active.
	JWT string `json:",omitempty"`
	// Thumbprint is the x5t#S256 of the only client certificate that BindCertificate accepts. It may be "".
	Thumbprint string `json:",omitempty"`
	// ResponseData is a JSON object that the client gets beside the token, or "".
	ResponseData string `json:",omitempty"`
	// NotRenewable forbids renewal of the token.
	NotRenewable bool
	// InDirectory reports that an external system holds the user. A login that has waited for MFA
	// passcodes then calls Renew, unless NotRenewable is set, to learn whether the user still exists.
	InDirectory bool
	// Account identifies a person's account, whichever of its names the login has used. It is "" for the
	// login of a program, and if the method knows only a name that the client has chosen. Only a login with an
	// Account can ask for access or approve, and never for that Account.
	Account string `json:",omitempty"`
}

// NoGroupSource is the Login.GroupSource of a role that does not ask for groups.
const NoGroupSource = identity.NoGroupSource

// RenewalTTLs are the current TTLs of the user or role that a token was issued for. Zero values
// select the mount's settings.
type RenewalTTLs struct {
	TTL, MaxTTL, Period, ExplicitMax time.Duration
	// User is set by a method that has just asked its directory. Otherwise the groups of the entity
	// stay as the last login has left them.
	User *DirectoryUser
	// Data, if set, replaces the Login.Data of the token. It must name the same role.
	Data string
}

// Directory is a Method whose users can log in under several names.
type Directory interface {
	// AliasOf returns the alias that a login with name would get, or "" if that is unknown without a password.
	AliasOf(ctx context.Context, rq *Request, name string) (string, error)
}

// DirectoryUser is the Login.Alias of a user with the current Login.Groups.
type DirectoryUser struct {
	Alias  string
	Groups []string
}

// Sealer encrypts secrets that an engine needs to read again. context is authenticated data, such
// as the storage key: Open fails if it differs from the context given to Seal.
type Sealer interface {
	Seal(plain, context []byte) ([]byte, error)
	Open(sealed, context []byte) ([]byte, error)
}
