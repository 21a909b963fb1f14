package pki

import (
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

func notAfter(t time.Time) token.Date {
	if t.After(fsm.MaxNotAfter.Time()) {
		return fsm.MaxNotAfter
	}
	return token.DateOf(time.Unix(max(1, t.Unix()), int64(t.Nanosecond())))
}
