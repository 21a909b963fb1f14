package clusterapi

import (
	"cmp"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/request"
)

// reviveCredentials lets the credentials of a snapshot work again although they have ended since.
const reviveCredentials = "revive_credentials"

// showEndedCredentials adds to the data of the restore of a snapshot how many credentials stay ended. If the restore
// revives them instead, a warning gives the reason.
func showEndedCredentials(rq *request.Context, c *fsm.RestoreReport, o fsm.RestoreOptions, data map[string]any) {
	const verdict = "ENDED CREDENTIALS WORK AGAIN, such as revoked tokens, old passwords and deleted users"
	switch {
	case c.KeepsEnded:
		ended := 0
		for _, change := range c.Effects.Changes {
			if change.Effect == fsm.RestoreEnded {
				ended += change.Count
			}
			if change.Kind == "credentials_of_mount" {
				rq.Warn("ENDED CREDENTIALS MAY WORK AGAIN in the login methods that return, because their users, passwords and "+
					"secret IDs are those of the snapshot. Repeat the later deletions and changes there: %s", change.Summary())
			}
		}
		data["credentials_ended"] = ended
		if c.DiscardedAfter != 0 {
			rq.Warn("ENDED CREDENTIALS MAY WORK AGAIN, because an earlier restore has discarded the writes since %s. This cluster "+
				"cannot know whether the tokens and secret IDs that were created since then, the users that were written since then, "+
				"and the clients of sign-in were revoked or deleted after the snapshot. End them again after the restore.",
				rq.Clock().Time(c.DiscardedAfter).Format(time.RFC3339))
		}
	case o.ReviveCredentials:
		rq.Warn("%s, because the request has %s.", verdict, reviveCredentials)
	case !rq.Node.SupportsVersion(fsm.EndedCredentialsVersion):
		rq.Warn("%s, until the cluster version is %d. Finish the upgrade first, or end them again.",
			verdict, fsm.EndedCredentialsVersion)
	default:
		rq.Warn("%s. This cluster's state does not descend from the snapshot, so it cannot know what has ended since. "+
			"End them again after the restore.", verdict)
	}
}

// warnOfCaller warns if the restored state lacks the caller's token, because that is too new.
func warnOfCaller(rq *request.Context, c *fsm.RestoreReport, source string) {
	if rq.Caller.Created <= cmp.Or(c.DiscardedAfter, c.At) {
		return
	}
	remedy := "Continue with an older token, or log in."
	if c.NoRootToken {
		remedy = "NO ROOT TOKEN remains: log in, or make one with `grove operator generate-root`."
	}
	rq.Warn("YOUR TOKEN ENDS with the restore, because the %s does not have it. %s", source, remedy)
}
