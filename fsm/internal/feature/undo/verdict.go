package undo

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/internal/restore"
)

// verdict is the decision about one thing. The zero value leaves it open.
type verdict struct {
	back   bool // this undo has returned it
	away   restore.Absence
	detail string
}

func (v verdict) isOpen() bool { return v == verdict{} }

func (v verdict) about(kind, name string) restore.Thing {
	return restore.Thing{Kind: kind, Name: name, Away: v.away, Detail: v.detail}
}

func away(reason restore.Absence, detail string) verdict {
	return verdict{away: reason, detail: detail}
}

var (
	cameBack     = verdict{back: true}
	alreadyBack  = away(restore.AlreadyBack, "")
	expired      = away(restore.AwayExpired, "its lifetime or that of an ancestor is over")
	endedAgain   = away(restore.AwayEnded, "an earlier undo has returned it, and it has ended since")
	parentEnded  = away(restore.AwayEnded, "its parent has ended")
	ownerDeleted = away(restore.AwayEnded, "its entity was deleted")
	spentTicket  = away(restore.AwayEnded, "it is a ticket, which could have its effect twice: ask again")
	contended    = away(restore.AwayUnknown, "other requests that may concern it kept arriving: repeat the undo")
	unsettled    = away(restore.AwayUnknown, "its parent was revoked alone, and it does not store what it inherits: undo that revocation first")
	noCeilings   = away(restore.AwayUnknown, "the delegation switch was turned on since, and it may lack its ceilings")

	loginReplaced      = away(restore.AwayTaken, "another login method has had the path of its own: log in again")
	revokedAtOldServer = away(restore.Outside, "it was adopted, and its revocation is passed on to the old server")

	wouldHaveEnded  = away(restore.StillDetached, "it works only because of the request: below its former parent, it would have ended since")
	parentStaysAway = away(restore.StillDetached, "it works as an orphan, because its former parent stays away")
	notFollowed     = away(restore.StillDetached, "another undo has returned it as an orphan, and Grove cannot tell whether it would have ended")
	treeTooLarge    = away(restore.StillDetached, fmt.Sprintf("it works as an orphan, because its tree has more than %d tokens: "+
		"revoke or lock it separately from its former parent, or shrink it and repeat the undo", MaxMovedTokens))
)

// endedChild names the order of the undos, because the undo of the later request alone returns an orphan.
func (l *losses) endedChild(d *descendant, parentIsBack bool) verdict {
	if d.endedBy == "" || !parentIsBack {
		return away(restore.AwayEnded, "it has ended since")
	}
	return away(restore.AwayEnded, "a later request has ended it as an orphan; if that was a mistake too, "+
		"it returns below its parent only in this order: grove undo "+d.endedBy+" && grove undo "+l.Config.Before)
}

// verdicts has those of the final outcomes.
var verdicts = map[outcome]verdict{
	returned:         cameBack,
	idTaken:          away(restore.AwayTaken, "another token has its ID"),
	sourceEnded:      away(restore.AwayEnded, "an incident has ended its origin"),
	mountMissing:     away(restore.AwayEnded, "its login method is disabled or has another path"),
	namespaceMissing: away(restore.AwayEnded, "its namespace is deleted"),
	otherCustomer:    away(restore.AwayRefused, "its customer was deleted, or its tree has joined a customer"),
	notAdmitted: away(restore.AwayRefused,
		"a quota, a budget or an incident refuses it: repeat the undo when that has changed"),
}

// endedByStep names the current request of the later log, if that has an ID.
func (l *losses) endedByStep() verdict {
	id := l.Step.Request
	if id == "" {
		return away(restore.AwayEnded, "a later request would have ended it too")
	}
	return away(restore.AwayEnded, "the later request "+id+" would have ended it too; "+
		"if that was only a repeat of the mistake, run: grove undo "+id+" && grove undo "+l.Config.Before)
}
