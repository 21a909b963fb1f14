package core_test

import (
	"fmt"
	"testing"

	"github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
)

func TestAuditDevices(t *testing.T) {
	b := fsmtest.NewFixture(t)
	enable := func(path string) *core.EnableAudit {
		return &core.EnableAudit{Caller: b.As(b.Root), Device: audit.Device{Path: path, Type: "file", Options: map[string]string{"file_path": "discard"}}}
	}
	before := b.M.Audit()
	old := b.As(b.Root)
	b.MustApply(enable("b/c/"))
	if b.M.Audit() == before {
		t.Error("the table has changed and is the same pointer: no node would open the device")
	}
	if len(before.Devices) != 0 {
		t.Error("the old table was modified")
	}
	if r := b.Apply(&core.UseToken{Caller: old}); !r.Stale {
		t.Errorf("a request that was evaluated before the device was there: %+v, want stale", r)
	}
	for _, path := range []string{"b/c/", "b/", "b/c/d/"} {
		b.WantRefused(core.Invalid, "path already in use: invalid configuration", enable(path))
	}
	for _, path := range []string{"", "/", "a"} {
		b.WantRefused(core.Invalid, "ends in a slash", enable(path))
	}
	b.WantRefused(core.Invalid, "needs a type", &core.EnableAudit{Caller: b.As(b.Root), Device: audit.Device{Path: "q/"}})
	b.MustApply(enable("a/"))
	if d := b.M.Audit().Devices; len(d) != 2 || d[0].Path != "a/" {
		t.Errorf("devices %+v, want a/ and b/c/ in that order", d)
	}
	if r := b.MustApply(&core.DisableAudit{Caller: b.As(b.Root), Path: "b/c/"}); r.Count != 1 {
		t.Errorf("disabled %d", r.Count)
	}
	epoch := b.M.Epoch()
	if r := b.MustApply(&core.DisableAudit{Caller: b.As(b.Root), Path: "b/c/"}); r.Count != 0 || b.M.Epoch() != epoch {
		t.Errorf("disabled again: %d, epoch %d, want none and %d", r.Count, b.M.Epoch(), epoch)
	}
	for n := len(b.M.Audit().Devices); n < audit.MaxDevices; n++ {
		b.MustApply(enable(fmt.Sprintf("n%d/", n)))
	}
	b.WantRefused(core.Invalid, "at most", enable("more/"))
}

func TestAuditHeaders(t *testing.T) {
	b := fsmtest.NewFixture(t)
	put := func(name string, hmac bool) *core.PutAuditHeader {
		return &core.PutAuditHeader{Caller: b.As(b.Root), Header: audit.Header{Name: name, HMAC: hmac}}
	}
	b.MustApply(put("x-b", true))
	b.MustApply(put("x-a", false))
	b.MustApply(put("x-b", false))
	b.WantRefused(core.Invalid, "lower case", put("X-B", false))
	b.WantRefused(core.Invalid, "lower case", put("", false))
	if hs := b.M.Audit().Headers; len(hs) != 2 || hs[0].Name != "x-a" || hs[1].HMAC {
		t.Errorf("headers %+v", hs)
	}
	b.MustApply(&core.DeleteAuditHeader{Caller: b.As(b.Root), Name: "x-a"})
	if hs := b.M.Audit().Headers; len(hs) != 1 || hs[0].Name != "x-b" {
		t.Errorf("headers %+v", hs)
	}
}
