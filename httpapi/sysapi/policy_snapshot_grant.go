package sysapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/request"
)

const snapshotPath = "sys/storage/raft/snapshot"

// grantSnapshotRead lets a rule that names the path of snapshots exactly save one without sudo, as
// backup agents expect. The grant is stored with the policy, so that the policies of earlier
// releases gain nothing from an upgrade.
func grantSnapshotRead(rq *request.Context, p *policy.Policy) {
	for i := range p.Rules {
		r := &p.Rules[i]
		if r.Path != snapshotPath || r.Glob || r.Capabilities&(policy.Read|policy.Sudo|policy.Deny) != policy.Read {
			continue
		}
		if !rq.Node.SupportsVersion(fsm.SnapshotReadVersion) {
			rq.Warn("saving a snapshot needs sudo until all servers are upgraded: add sudo to the rule for %s, "+
				"or write the policy again after the upgrade", snapshotPath)
			return
		}
		r.Capabilities |= policy.SudoRead
	}
}
