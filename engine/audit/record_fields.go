package audit

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// Entry is one line of an audit log. Field names and order match Vault's: the time comes first, and
// the rest is alphabetical.
type Entry struct {
	Time     string    `json:"time,omitempty"`
	Auth     *Auth     `json:"auth,omitempty"`
	Error    string    `json:"error,omitempty"`
	Request  *Request  `json:"request,omitempty"`
	Response *Response `json:"response,omitempty"`
	Trail    *Trail    `json:"trail,omitempty"` // set by the devices
	Type     string    `json:"type,omitempty"`
}

// Auth describes the token of a request or, in a response, the token that was issued.
type Auth struct {
	Accessor         string            `json:"accessor,omitempty"`
	Actors           []string          `json:"actors,omitempty"`
	Audience         []string          `json:"audience,omitempty"`
	Binding          *Binding          `json:"binding,omitempty"`
	Budget           string            `json:"budget,omitempty"` // ID of the nearest token budget
	ClientToken      string            `json:"client_token,omitempty"`
	Creators         []string          `json:"creators,omitempty"` // the other entities for which the token counts
	DisplayName      string            `json:"display_name,omitempty"`
	EntityID         string            `json:"entity_id,omitempty"`
	Groups           []string          `json:"groups,omitempty"`
	GroupsOmitted    int               `json:"groups_omitted,omitempty"`
	IdentityPolicies []string          `json:"identity_policies,omitempty"`
	Limits           *Limits           `json:"limits,omitempty"`
	Locks            []string          `json:"locks,omitempty"`
	Metadata         map[string]string `json:"metadata,omitempty"`
	NumUses          uint32            `json:"num_uses,omitempty"`
	Origin           token.Trail       `json:"origin,omitempty"`
	Owner            string            `json:"owner,omitempty"`
	Policies         []string          `json:"policies,omitempty"`
	PolicyResults    *PolicyResults    `json:"policy_results,omitempty"`
	RemainingUses    uint32            `json:"remaining_uses,omitempty"`
	Scope            []string          `json:"scope,omitempty"`
	TokenPolicies    []string          `json:"token_policies,omitempty"`
	Issue
}

// SetOwner adds the names of the entity and its groups. EntityID stays the ID that the token stores.
func (a *Auth) SetOwner(o fsm.Owner) {
	a.Owner, a.Groups, a.GroupsOmitted = o.Name, o.Groups, o.GroupsOmitted
}

// Anonymous returns the Auth of a request without a token.
func Anonymous() *Auth {
	a := new(Auth)
	a.TokenType = "default"
	return a
}

// Issue holds the issue time, TTL and type of a token.
type Issue struct {
	TokenIssueTime string `json:"token_issue_time,omitempty"`
	TokenTTL       int64  `json:"token_ttl,omitempty"`
	TokenType      string `json:"token_type,omitempty"`
}

// PolicyResults is the result of the ACL check.
type PolicyResults struct {
	Allowed          bool     `json:"allowed"`
	GrantingPolicies []Policy `json:"granting_policies,omitempty"`
	// RefusedByLimits reports that the token's policies allow the request, and its Limits do not.
	RefusedByLimits bool `json:"refused_by_limits,omitempty"`
}

// Policy is one policy that granted a request.
type Policy struct {
	Name        string `json:"name,omitempty"`
	NamespaceID string `json:"namespace_id,omitempty"`
	Type        string `json:"type"`
}

// Mount identifies the mount that handled a request.
type Mount struct {
	Accessor       string `json:"mount_accessor,omitempty"`
	Class          string `json:"mount_class,omitempty"`
	Point          string `json:"mount_point,omitempty"`
	RunningVersion string `json:"mount_running_version,omitempty"`
	Type           string `json:"mount_type,omitempty"`
}

// Request is the "request" object of an Entry. Vault's format defines its fields.
type Request struct {
	ClientCertificateSerialNumber string              `json:"client_certificate_serial_number,omitempty"`
	ClientID                      string              `json:"client_id,omitempty"`
	ClientToken                   string              `json:"client_token,omitempty"`
	ClientTokenAccessor           string              `json:"client_token_accessor,omitempty"`
	Data                          map[string]any      `json:"data,omitempty"`
	Headers                       map[string][]string `json:"headers,omitempty"`
	ID                            string              `json:"id,omitempty"`
	KVVersion                     int                 `json:"kv_version,omitempty"` // of a KV mount: 1 or 2
	Mount
	Namespace *Namespace `json:"namespace,omitempty"`
	Operation string     `json:"operation,omitempty"`
	Path      string     `json:"path,omitempty"`
	Origin
}

// Origin holds the client's address and the requested wrapping TTL.
type Origin struct {
	RemoteAddress string `json:"remote_address,omitempty"`
	RemotePort    int    `json:"remote_port,omitempty"`
	WrapTTL       int64  `json:"wrap_ttl,omitempty"`
}

// Namespace identifies a namespace.
type Namespace struct {
	ID   string `json:"id,omitempty"`
	Path string `json:"path,omitempty"`
}

// Response is the "response" object of an Entry.
type Response struct {
	AccessRequest *AccessRequest `json:"access_request,omitempty"`

	Auth    *Auth               `json:"auth,omitempty"`
	Data    map[string]any      `json:"data,omitempty"`
	Headers map[string][]string `json:"headers,omitempty"`
	MFA     *MFA                `json:"mfa,omitempty"`
	Served
	Outcome  *Outcome  `json:"outcome,omitempty"`
	Secret   *Secret   `json:"secret,omitempty"`
	Warnings []string  `json:"warnings,omitempty"`
	WrapInfo *WrapInfo `json:"wrap_info,omitempty"`
}

// MFA describes the second factor of a login. It holds no secret.
type MFA struct {
	Enforcements []string `json:"enforcements,omitempty"`
	EntityID     string   `json:"entity_id"`
	LoginPath    string   `json:"login_path"`
	Result       string   `json:"result,omitempty"` // "" if no passcode was asked for or examined
}

// Served is the form of Mount in a response, where Vault uses another name for the version.
type Served struct {
	Accessor       string `json:"mount_accessor,omitempty"`
	Class          string `json:"mount_class,omitempty"`
	Point          string `json:"mount_point,omitempty"`
	RunningVersion string `json:"mount_running_plugin_version,omitempty"`
	Type           string `json:"mount_type,omitempty"`
}

// Secret identifies the lease that a response issued.
type Secret struct {
	LeaseID string `json:"lease_id,omitempty"`
}

// WrapInfo describes a wrapped response.
type WrapInfo struct {
	Accessor        string `json:"accessor,omitempty"`
	CreationPath    string `json:"creation_path,omitempty"`
	CreationTime    string `json:"creation_time,omitempty"`
	Token           string `json:"token,omitempty"`
	TTL             int64  `json:"ttl,omitempty"`
	WrappedAccessor string `json:"wrapped_accessor,omitempty"`
}

// Record is an Entry with its secrets still in clear. Each device hashes them with its own salt. A
// Record is not safe for concurrent use.
type Record struct {
	Entry
	// Headers holds all request headers. Only those listed in the audit table are logged.
	Headers map[string][]string
	// ResponseJSON, if not nil, stands for Response.Data. It is JSON as encoding/json writes it.
	ResponseJSON []byte
	// PlainRequest and PlainResponse list the data keys that are not hashed.
	PlainRequest, PlainResponse []string
	// KnownField, if set, reports whether the operation uses a field of the request's data. Data
	// that is too large loses the other fields first.
	KnownField func(name string) bool `json:"-"`
	// WrittenField is set for a permitted write with a token. It reports whether a field of the request's
	// data is the route's own. Those fields have a larger bound, because they tell what was changed.
	WrittenField func(name string) bool `json:"-"`
	// SecretNames lists the fields of the request's data whose names are hashed too.
	SecretNames []string

	position position
	heads    *heads // allocated on the first write
}

// heads caches the head of a request for each device.
type heads struct{ cached []head }

// Answered returns the response record for the request record r, which has already been written.
// The two records share their cached heads.
func (r *Record) Answered() *Record {
	a := *r
	a.Type = "response"
	return &a
}

// short returns a copy of r without the token fields of unbounded size. Otherwise a death record
// that is too large for a datagram would block all later death records. The fields of a write get
// the bound of other data, or a large write would fail at such a device.
func (r *Record) short() *Record {
	s := *r
	s.heads, s.Auth = new(heads), r.Auth.short()
	s.WrittenField = nil
	if r.Response != nil {
		p := *r.Response
		p.Auth, s.Response = p.Auth.short(), &p
	}
	return &s
}

// short keeps the fields that identify the token. It notes the omission in the metadata, where
// Vault's format allows free text.
func (a *Auth) short() *Auth {
	if a == nil {
		return nil
	}
	s := &Auth{
		Accessor: a.Accessor, ClientToken: a.ClientToken, EntityID: a.EntityID, NumUses: a.NumUses,
		RemainingUses: a.RemainingUses, Issue: a.Issue, Creators: a.Creators, Origin: a.Origin.Condensed(),
	}
	s.Metadata = map[string]string{"left_out": "display name, metadata and policies: they are too long for this device"}
	if a.PolicyResults != nil {
		s.PolicyResults = &PolicyResults{Allowed: a.PolicyResults.Allowed}
	}
	return s
}
