package approle

import (
	"cmp"
	"context"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/internal/phase"
)

// A use of an adopted secret ID counts in Grove only after Grove has spent it at the old server, so no
// race and no crash lets a client have it at both. One login at a time moves uses. If several did, one
// could find the original used up while another has not yet stored its share.

const (
	// moveTime is how long a login keeps others from moving uses. Only a failed node needs all of it.
	moveTime = 15 * time.Second
	// storeTime is the last part of moveTime, which is left for storing the spent uses.
	storeTime = 3 * time.Second
	movePoll  = 20 * time.Millisecond
)

// moveUses fetches uses for a secret ID that has none left in Grove. It never returns nil: the login
// either fails or starts over, so that a later refusal of the login loses no use.
func (r *role) moveUses(ctx context.Context, rq *engine.Request, sum string, s *secretEntry) error {
	switch {
	case rq.Now < s.MoveEnds:
		return r.waitForMove(ctx, rq, sum, s)
	case rq.Adoption() != engine.Adopting, s.Immovable:
		return r.refusalOrError(nil)
	}
	s.MoveEnds = rq.Now.Add(moveTime)
	if err := rq.Storage.Save(r.secretKey(sum), s); err != nil {
		return err
	}
	// A client that hangs up must not take the uses along.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), moveTime)
	defer cancel()
	spending, cancel := context.WithTimeout(ctx, moveTime-storeTime)
	defer cancel()
	if err := rq.OldServer.Commit(ctx, rq.Storage); err != nil {
		return err
	}
	uses, failure := rq.OldServer.SpendUses(spending, r.oldLogin(rq), s.Unmoved)
	if err := r.finishMove(ctx, rq, sum, s.MoveEnds, uses); err != nil {
		return err
	}
	if uses.Spent == 0 {
		return r.refusalOrError(failure)
	}
	return engine.ErrStartOver
}

// loadMoving returns the entry of a secret ID while the move with that deadline is unfinished, or else nil.
func (r *role) loadMoving(tx *engine.Tx, sum string, ends token.Instant) (*secretEntry, error) {
	s, err := engine.LoadOrNil(tx, r.secretKey(sum), new(secretEntry))
	if s == nil || s.MoveEnds != ends {
		return nil, err
	}
	return s, nil
}

// finishMove stores the spent uses. It may repeat a commit whose outcome is unknown, because the first
// success ends the move.
func (r *role) finishMove(
	ctx context.Context, rq *engine.Request, sum string, ends token.Instant, uses engine.SpentUses,
) error {
	for {
		tx := rq.OldServer.Begin()
		s, err := r.loadMoving(tx, sum, ends)
		if s == nil {
			return err
		}
		s.Uses, s.Unmoved, s.MoveEnds, s.Immovable = uses.Spent+uses.Left, uses.Left, 0, uses.Immovable
		if s.Uses == 0 {
			tx.Delete(r.accessorKey(s.Accessor))
			tx.Delete(r.secretKey(sum))
		} else if err := tx.Save(r.secretKey(sum), s); err != nil {
			return err
		}
		if err = rq.OldServer.Commit(ctx, tx); err == nil || !phase.Sleep(ctx, phase.Outside, movePoll) {
			return err
		}
	}
}

// waitForMove starts the login over when the move of another is finished. It ends a move that outlasts its time,
// so the failure of one node only delays the logins at the others.
func (r *role) waitForMove(ctx context.Context, rq *engine.Request, sum string, moving *secretEntry) error {
	waiting, cancel := context.WithTimeout(ctx, min(moving.MoveEnds.Sub(rq.Now), moveTime))
	defer cancel()
	for phase.Sleep(waiting, phase.Outside, movePoll) {
		if s, err := r.loadMoving(rq.OldServer.Begin(), sum, moving.MoveEnds); s == nil {
			return cmp.Or(err, engine.ErrStartOver)
		}
	}
	if ctx.Err() != nil {
		return engine.Unreachable("another login is fetching the uses of this secret ID from the old server: try again")
	}
	ctx, cancel = context.WithTimeout(ctx, moveTime)
	defer cancel()
	return cmp.Or(r.finishMove(ctx, rq, sum, moving.MoveEnds, engine.SpentUses{Left: moving.Unmoved}), engine.ErrStartOver)
}
