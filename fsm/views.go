package fsm

import "github.com/tokengrove/grove/fsm/internal/view"

// The read-only views of the state; see `go doc ./fsm/internal/view`.
type (
	ScopeView         = view.Scope
	ClusterView       = view.Cluster
	FrozenScope       = view.FrozenScope
	FrozenCluster     = view.FrozenCluster
	PastView          = view.Past
	IdentityView      = view.Identities
	MountPaths        = view.MountPaths
	MountCertificates = view.MountCertificates
	RateView          = view.Rates
	Metrics           = view.Metrics
)

// These names let Machine and Frozen embed their views without an exported field.
type (
	clusterView   = ClusterView
	frozenCluster = FrozenCluster
)

// AcrossNamespaces returns a view that reaches the tokens of all namespaces. It takes and returns
// the keys of names (see package namespace) instead of plain names. The admission of a request
// needs it, because the request may come with a token of any namespace.
func AcrossNamespaces(v ScopeView) ScopeView { return view.AcrossNamespaces(v) }

// View returns the read-only view of m, which needs the same lock.
func (m *Machine) View() ClusterView { return m.clusterView }

// View returns the read-only view of f.
func (f *Frozen) View() FrozenCluster { return f.frozenCluster }

// View is Past as a read-only view.
func (rw *Rewind) View() (PastView, error) { return view.OfRewind(rw.core) }
