package wire

import (
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// IncidentSource describes where credentials came from.
type IncidentSource struct {
	Kind  string         `json:"kind"` // method, path, owner or token
	Name  string         `json:"name"`
	Since time.Time      `json:"since,omitzero"`
	Spare []token.StepID `json:"spare"`
	// Alias names an owner as METHOD:NAME if nobody has named its entity.
	Alias string `json:"alias,omitempty"`
	// Selector decides whether the origin in an audit record descends from the source.
	Selector token.Source `json:"selector"`
}

// Incident is the data of sys/grove/incidents/NAME.
type Incident struct {
	Name        string               `json:"name"`
	State       fsm.IncidentState    `json:"state"`
	Reason      string               `json:"reason"`
	Source      IncidentSource       `json:"source"`
	ContainedAt time.Time            `json:"contained_at"`
	EndedAt     time.Time            `json:"ended_at,omitzero"`
	ReleasedAt  time.Time            `json:"released_at,omitzero"`
	Ended       fsm.CredentialCounts `json:"ended"`
	LiftedLocks uint64               `json:"lifted_locks,omitempty"`
	// StillWorking counts the unspared and the undecided descendants that an ending has left, and the accounts
	// that it may have missed. Only the response to a finished ending has it.
	StillWorking *uint64 `json:"still_working,omitempty"`
}

// IncidentList is the data of sys/grove/incidents.
type IncidentList struct {
	Keys    []string            `json:"keys"`
	KeyInfo map[string]Incident `json:"key_info"`
}

// Descendants is the data of sys/grove/descendants.
type Descendants struct {
	Source         IncidentSource       `json:"source"`
	Total          uint64               `json:"total"`
	Counts         fsm.CredentialCounts `json:"counts"`
	Spared         uint64               `json:"spared"`
	IncludesCaller bool                 `json:"includes_caller"`
	Credentials    []Credential         `json:"credentials"`
	Next           string               `json:"next"`
	Branches       []Branch             `json:"branches"`
	BeyondReach    []BeyondReach        `json:"beyond_reach"`
	PluginMounts   []UsedPluginMount    `json:"plugin_mounts"`
	WithoutOrigin  fsm.CredentialCounts `json:"without_origin"`
	// Undecided has the newest credentials whose origins are too long to tell. They keep working.
	Undecided []Credential `json:"undecided"`
	// OlderLogins has the newest logins of the source that only its time spares.
	OlderLogins []Credential `json:"older_logins"`
}

// CredentialNames identifies a credential for people.
type CredentialNames struct {
	Kind token.StepKind `json:"kind"`
	ID   token.StepID   `json:"id"`
	// Name is the accessor, the serial number or the ID of the lease. Both names are empty for a branch
	// whose first credential has ended.
	Name        string    `json:"name"`
	DisplayName string    `json:"display_name"`
	Path        string    `json:"path"`
	Owner       string    `json:"owner"` // the name of the nearest entity in its origin, or else its ID
	Created     time.Time `json:"created,omitzero"`
	// OwnerAlias names the owner as METHOD:NAME if nobody has named its entity.
	OwnerAlias string `json:"owner_alias,omitempty"`
	// OwnerLabel is the EntityLabel of the owner. Unlike OwnerAlias, a request may not accept it.
	OwnerLabel string `json:"owner_label,omitempty"`
}

// Credential is a descendant of a source.
type Credential struct {
	CredentialNames
	Expires time.Time   `json:"expires,omitzero"`
	Origin  token.Trail `json:"origin"`
}

// Branch is a credential with all that descends from it.
type Branch struct {
	CredentialNames
	Parent      token.StepID `json:"parent,omitzero"`
	Credentials uint64       `json:"credentials"`
}

// UsedPluginMount is the mount of a plugin that a source has used. Grove cannot end what it issues without a lease.
type UsedPluginMount struct {
	// Path is the present or last one. The texts are empty for the mounts that were disabled too long ago.
	Path     string `json:"path"`
	Type     string `json:"type"`
	Accessor string `json:"accessor"`
	Disabled bool   `json:"disabled"`
	// Certain is false if Grove cannot tell whether the requests were those of the source.
	Certain bool `json:"certain"`
	// LastUse is a time after which the source has sent no request there.
	LastUse time.Time `json:"last_use"`
}

// Name describes the mount for people.
func (m *UsedPluginMount) Name() string {
	switch {
	case m.Path == "":
		return "mounts that were disabled long ago"
	case m.Disabled:
		return m.Path + " (disabled)"
	}
	return m.Path
}

// BeyondReach describes something that neither a containment nor an ending stops.
type BeyondReach struct {
	Kind  string `json:"kind"`
	Count uint64 `json:"count,omitempty"` // 0 if Grove does not know it
	Text  string `json:"text"`
}
