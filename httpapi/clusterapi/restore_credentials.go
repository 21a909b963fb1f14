package clusterapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/request"
)

// reviveCredentials lets the credentials of a snapshot work again although they have ended since.
const reviveCredentials = "revive_credentials"

// showEndedCredentials adds to the data of the restore of a snapshot how many credentials stay ended. If the restore
// revives them instead, a warning gives the reason.
func showEndedCredentials(rq *request.Context, c *fsm.RestoreReport, o fsm.RestoreOptions, data map[string]any) map[string]any {
	const verdict = "ENDED CREDENTIALS WORK AGAIN, such as revoked tokens, old passwords and deleted users"
	switch {
	case c.KeepsEnded:
		ended := 0
		for _, change := range c.Effects.Changes {
			if change.Effect == fsm.RestoreEnded {
				ended += change.Count
			}
		}
		data["credentials_ended"] = ended
	case o.ReviveCredentials:
		rq.Warn("%s, because the request has %s.", verdict, reviveCredentials)
	case !rq.Node.SupportsVersion(fsm.EndedCredentialsVersion):
		rq.Warn("%s, until the cluster version is %d. Finish the upgrade first, or end them again.",
			verdict, fsm.EndedCredentialsVersion)
	default:
		rq.Warn("%s. This cluster's state does not descend from the snapshot, so it cannot know what has ended since. "+
			"End them again after the restore.", verdict)
	}
	return data
}
