package plugin

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"net"
	"strconv"
	"time"
)

// Operation is what a Request asks for.
type Operation string

// The operations. Renew, Revoke and Rollback come from the server, and not from a route.
const (
	Create         Operation = "create"
	Read           Operation = "read"
	Update         Operation = "update"
	Patch          Operation = "patch"
	Delete         Operation = "delete"
	List           Operation = "list"
	Scan           Operation = "scan"
	Help           Operation = "help"
	Header         Operation = "header"
	AliasLookahead Operation = "alias-lookahead"
	ResolveRole    Operation = "resolve-role"
	Renew          Operation = "renew"
	Revoke         Operation = "revoke"
	Rollback       Operation = "rollback"
)

// Request is a call of a Backend. Like Response it is plain data, which nodes can send to each other.
type Request struct {
	ID        string
	Operation Operation
	Path      string // below the mount
	// Data is a JSON object, or empty. It has the query of a read or a list. For Renew and Revoke of a lease it
	// is the Data of the response that has issued or renewed it.
	Data    json.RawMessage `json:",omitempty"`
	Secret  *Lease          // for Renew and Revoke of a lease
	Auth    *Login          // for Renew of a token
	Headers map[string][]string

	// TokenHash stands for the caller's token, which a plugin never sees.
	TokenHash, TokenAccessor, DisplayName, EntityID string
	RemainingUses                                   int
	MountPoint, MountType, MountAccessor            string
	WrapTTL                                         time.Duration
	Unauthenticated                                 bool
	Connection                                      *Connection
}

// Connection describes the connection of a client.
type Connection struct {
	RemoteAddr       string // without the port
	RemotePort       int
	TLS              bool
	ServerName       string
	PeerCertificates [][]byte // in DER, the leaf first

	Version, CipherSuite uint16
	NegotiatedProtocol   string
	VerifiedChains       [][][]byte // each like PeerCertificates
}

// NewConnection describes the client at an address of the form host:port. state is nil without TLS.
func NewConnection(address string, state *tls.ConnectionState) *Connection {
	c := &Connection{RemoteAddr: address}
	if host, port, err := net.SplitHostPort(address); err == nil {
		c.RemoteAddr = host
		c.RemotePort, _ = strconv.Atoi(port)
	}
	if state != nil {
		c.TLS, c.ServerName = true, state.ServerName
		c.Version, c.CipherSuite, c.NegotiatedProtocol = state.Version, state.CipherSuite, state.NegotiatedProtocol
		c.PeerCertificates = rawChain(state.PeerCertificates)
		for _, chain := range state.VerifiedChains {
			c.VerifiedChains = append(c.VerifiedChains, rawChain(chain))
		}
	}
	return c
}

func rawChain(chain []*x509.Certificate) (raw [][]byte) {
	for _, certificate := range chain {
		raw = append(raw, certificate.Raw)
	}
	return raw
}

// Lifetime holds the times of a lease or a token. Zero TTLs stand for those of the mount.
type Lifetime struct {
	TTL, MaxTTL time.Duration
	Increment   time.Duration // that a renewal asks for
	Renewable   bool
	IssueTime   time.Time
}

// Lease is a secret that must be revoked.
type Lease struct {
	Lifetime
	ID string
	// Internal may contain secrets. The plugin needs it unchanged for Renew and Revoke.
	Internal json.RawMessage `json:",omitempty"`
}

// Login describes the token that a plugin asks for.
type Login struct {
	Lifetime
	// Internal may contain the user's password. The plugin needs it unchanged for Renew.
	Internal               json.RawMessage `json:",omitempty"`
	DisplayName            string
	Policies               []string // may contain root
	NoDefaultPolicy        bool
	Metadata               map[string]string
	Period, ExplicitMaxTTL time.Duration
	NumUses                int
	BoundCIDRs             []string
	TokenType              string // "default", "service", "batch", "default-service" or "default-batch"
	Alias                  *Alias
	GroupAliases           []Alias
	// Accessor and EntityID only go to the plugin, with Renew.
	Accessor, EntityID string
}

// Alias is the name of a user or a group in a login method.
type Alias struct {
	ID, Name, MountType, MountAccessor string
	Metadata, CustomMetadata           map[string]string
	NamespaceID                        string `json:",omitempty"`
}

// Response is the answer of a Backend.
type Response struct {
	Data     json.RawMessage `json:",omitempty"` // a JSON object, or empty
	Secret   *Lease
	Auth     *Login
	Warnings []string
	Redirect string
	Headers  map[string][]string
	WrapTTL  time.Duration // if set, the plugin demands wrapping
	Raw      *Raw          // replaces Data, which then only a Secret needs
}

// Raw is a complete HTTP response.
type Raw struct {
	Status      int
	ContentType string
	Body        []byte
	Headers     map[string][]string // Cache-Control, Pragma and WWW-Authenticate
}

// IsEmptyList reports whether r, as the answer to a List, is a 404. r may be nil.
func (r *Response) IsEmptyList() bool {
	if r == nil {
		return true
	}
	var data map[string]json.RawMessage
	var keys []json.RawMessage
	_ = json.Unmarshal(r.Data, &data)
	if json.Unmarshal(data["keys"], &keys) == nil && keys != nil {
		return len(keys) == 0
	}
	return r.Raw == nil && len(data) == 0 && len(r.Warnings) == 0
}
