package fsm

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/incident"
)

// The types of package [incident]; see `go doc ./fsm/internal/feature/incident NAME`.
type (
	Credential       = incident.Credential
	CredentialCounts = incident.CredentialCounts
	DescendantQuery  = incident.Query
	Descendants      = incident.Descendants
	EndCredentials   = incident.EndCredentials
	FormerAccount    = incident.FormerAccount
	Incident         = incident.Incident
	IncidentState    = incident.State
	Incidents        = incident.Incidents
	NameChange       = incident.Change
	NameHistory      = incident.History
	PutIncident      = incident.PutIncident
	ReleaseIncident  = incident.ReleaseIncident
)

// The constants of package [incident].
const (
	EventIncidentChanged = incident.EventIncidentChanged
	IncidentClosed       = incident.Closed
	IncidentContained    = incident.Contained
	IncidentEnded        = incident.Ended
	IncidentEnding       = incident.Ending
	IncidentReleased     = incident.Released
	MaxMoves             = incident.MaxMoves
	MaxSourceNames       = incident.MaxNames
	MaxSpared            = incident.MaxSpared
	RowIncident          = incident.RowIncident
	RowNameChange        = incident.RowNameChange
)

// WholeIncidentVersion is the cluster version from which an incident covers every credential that
// its stolen source has requested.
const WholeIncidentVersion = core.WholeIncidentVersion
