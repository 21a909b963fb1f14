// Package members keeps what the nodes know about each other, and describes their status. A restore
// takes none of this from the snapshot.
//
// # Decisions
//
// One function defines the health of a node, so all views of it agree (node_health.go).
package members

import "github.com/tokengrove/grove/fsm/internal/core"

// The kinds of the commands; see core.Kind.
const (
	KindAnnounceMember core.Kind = 5
	KindPutJoinToken   core.Kind = 30
	KindUseJoinToken   core.Kind = 31
	KindPutTrust       core.Kind = 32
	KindPutAutopilot   core.Kind = 33
	KindAdmitNode      core.Kind = 34
	KindPutSuffrage    core.Kind = 37
)

// Feature describes this package to the core.
var Feature = core.Feature{
	Commands: []core.Command{
		new(AnnounceMember), new(PutJoinToken), new(UseJoinToken), new(PutTrust), new(PutAutopilot),
		new(AdmitNode), new(PutSuffrage),
	},
	Areas: func() []core.Area { return []core.Area{new(Membership)} },
}
