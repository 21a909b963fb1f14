package engine

import (
	"context"
	"errors"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// AdoptionPhase tells whether the credentials of an old server are adopted.
type AdoptionPhase uint8

// The phases of an adoption. One that has ended may be started again.
const (
	NeverAdopted  AdoptionPhase = iota
	AdoptionAhead               // the data are copied, and the adoption has not started
	Adopting
	AdoptionEnded
)

// Adoption returns the phase of the adoption.
func (rq *Request) Adoption() AdoptionPhase {
	if rq.OldServer == nil {
		return NeverAdopted
	}
	return rq.OldServer.Phase()
}

// OldServer asks the old server of a migration about the credentials that a login method lacks. It
// asks the method at the same path, and only in the phase Adopting. A handler returns its errors
// unchanged, except for ErrNotAsked.
type OldServer interface {
	Phase() AdoptionPhase
	// MountEnded returns the last time at which a method of this type was disabled at this path, or
	// moved away, and 0 if none was. The marks of revoked credentials were lost with its storage.
	MountEnded() token.Instant
	// CheckPassword reports whether the password alone logs the user in.
	CheckPassword(ctx context.Context, user, password string) (bool, error)
	// LookupSecretID returns the terms of a secret ID, and consumes none of its uses. It returns nil
	// unless the role has that secret ID and that role ID.
	LookupSecretID(ctx context.Context, role, roleID, secretID string) (*SecretID, error)
	// AdmitSecretID reports whether the old server gives a token for a secret ID that it has. It consumes
	// none of its uses.
	AdmitSecretID(ctx context.Context, l AppRoleLogin, limited bool) (bool, error)
	// SpendUses consumes up to most uses of a secret ID, and fewer if that takes long. The result also
	// holds after an error. A refusal of the old server is no error.
	SpendUses(ctx context.Context, l AppRoleLogin, most uint32) (SpentUses, error)

	// Begin starts a transaction on the present storage of the mount, apart from that of the request.
	Begin() *Tx
	// Commit applies a transaction at once, and waits until Begin shows the outcome. It returns ErrStartOver
	// after a conflict. After any other error, the transaction may or may not be applied.
	Commit(ctx context.Context, tx *Tx) error
}

// AppRoleLogin holds the credentials of a login, and the name of their role.
type AppRoleLogin struct{ Role, RoleID, SecretID string }

// SpentUses counts the uses that Grove has consumed at the old server, and those that it may still get there.
type SpentUses struct {
	Spent, Left uint32
	// Immovable reports that the old server refuses Grove's address. It may spend a use on each such attempt.
	Immovable bool
}

// ErrStartOver makes a request run its handler again, on the present state.
var ErrStartOver = errors.New("the storage of the mount has changed")

// ErrNotAsked reports that a client has guessed too often, or that the old server cannot check a
// password now. The login fails like one with wrong credentials, so that the client does not learn
// which users exist, but does not count as a failure.
var ErrNotAsked = errors.New("the old server was not asked")

// SecretID holds the terms of a secret ID, as a lookup shows them.
type SecretID struct {
	Accessor   string            `json:"secret_id_accessor"`
	Uses       uint32            `json:"secret_id_num_uses"` // that are left; 0 means unlimited
	TTLSeconds uint32            `json:"secret_id_ttl"`
	Created    time.Time         `json:"creation_time"`
	Expires    time.Time         `json:"expiration_time"`
	Metadata   map[string]string `json:"metadata"`
	CIDRs      []string          `json:"cidr_list"`
	TokenCIDRs []string          `json:"token_bound_cidrs"`
	// Lead is the most by which the old server's clock is ahead of Grove's.
	Lead time.Duration `json:"-"`
}
