package fsm

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/incident"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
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

// WholeIncidentVersion is the cluster version from which an incident covers all that its source has requested.
const WholeIncidentVersion = core.WholeIncidentVersion

// ContainmentOfAccount returns a containment that refuses the login of a name at the method with that accessor.
// makers are those of the new token.
func (m *Machine) ContainmentOfAccount(accessor, name string, makers token.Origin) (l Lock, contained bool) {
	return m.core.ContainmentOfAccount(accessor, name, makers)
}

// Incidents returns the incidents, sorted by name. They must not be modified.
func (m *Machine) Incidents() Incidents { return *incident.Of(m.core) }

// NameHistory returns the recent moves of mounts, and the accounts that have left their entities.
func (m *Machine) NameHistory() NameHistory { return *incident.HistoryOf(m.core) }

// CountLocksOf returns the number of locks in force that a source has set as a holder.
func (f *Frozen) CountLocksOf(s *token.Source) uint64 { return incident.CountLocks(f.core, s) }

// Descendants finds the stored credentials that descend from a source and have not ended.
func (f *Frozen) Descendants(q DescendantQuery) *Descendants {
	return incident.FindDescendants(f.core, q)
}

// PlanEnding returns the next steps that remove the credentials of an ended incident, none if it is finished.
func (f *Frozen) PlanEnding(name string, layouts storage.Layouts) []*EndCredentials {
	return incident.PlanEnding(f.core, name, layouts)
}

// MethodsAt returns the accessors of the mounts that have had a path, the oldest first.
func (m *Machine) MethodsAt(path string) []string { return incident.MethodsAt(m.core, path) }

// RelatedMethods returns an accessor, followed by those of the mounts that have shared a path with its mount.
func (m *Machine) RelatedMethods(accessor string) []string {
	return incident.RelatedMethods(m.core, accessor)
}
