package notice_test

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/feature/notice"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/token"
)

func TestNoticeAnnouncesTheRealEnd(t *testing.T) {
	b := fsmtest.NewFixture(t)
	parent := b.CreateToken(b.Root, nil)
	b.CreateToken(parent, func(r *token.Record) { r.TTL, r.Role = 700*time.Hour, "child" })
	state := notice.NoticeState{Notice: notice.Notice{Filter: `role == "child"`, Before: 24 * time.Hour}}
	if due, err := notice.DueExpiries(b.M.Freeze(), &state, b.At); err != nil || len(due) != 1 || due[0].Deadline != fsmtest.MustLookup(b, parent).Deadline {
		t.Errorf("got %v, error %v, want the child with the deadline of its parent", due, err)
	}
}
