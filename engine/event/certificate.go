package event

import (
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/internal/certparse"
)

// Certificate describes a certificate or an issuer in lists and notices.
type Certificate struct {
	Mount      string   `json:"mount"`
	MountType  string   `json:"mount_type"`
	Serial     string   `json:"serial_number"`
	Issuer     string   `json:"issuer"`
	IsIssuer   bool     `json:"is_issuer"`
	IsCA       bool     `json:"is_ca"`
	Role       string   `json:"role"`
	CommonName string   `json:"common_name"`
	Names      []string `json:"names"`

	Stored  time.Time  `json:"creation_time"`
	Expires time.Time  `json:"expire_time"`
	Revoked *time.Time `json:"revocation_time"`

	Tied     bool           `json:"tied"`
	Lease    string         `json:"lease_id,omitempty"`
	Accessor token.Accessor `json:"accessor"`
	EntityID string         `json:"entity_id,omitempty"`
	Owner    string         `json:"owner,omitempty"`
	// Bytes is set only in the answer to a search by serial number.
	Bytes []byte `json:"certificate,omitempty"`
}

// NewCertificate describes c with its present owner.
func NewCertificate(v fsm.ScopeView, c *fsm.ListedCertificate) *Certificate {
	d := &Certificate{
		Mount: c.MountPath, MountType: c.MountType, Serial: fsm.SerialText(string(c.Serial)), Issuer: c.Issuer,
		IsIssuer: c.IsIssuer, Role: c.Role, CommonName: c.CommonName, Names: append([]string{}, c.Names...),
		Stored: v.Calendar().Time(c.Stored), Expires: c.NotAfter.Time(), Tied: c.Holder != 0,
		Lease: c.Lease, Accessor: c.Accessor,
	}
	if d.IsCA = c.IsIssuer; !d.IsCA && c.Role == "" { // no role issues a CA
		parsed, err := certparse.Certificate(c.Bytes)
		d.IsCA = err == nil && parsed.IsCA
	}
	if c.RevokedAt != 0 {
		d.Revoked = new(v.Calendar().Time(c.RevokedAt))
	}
	if !c.Owner.IsZero() {
		d.EntityID = c.Owner.String()
		if e, stored := v.Identities().OfToken(d.EntityID); stored {
			d.EntityID, d.Owner = e.ID.String(), e.Name
		}
	}
	return d
}
