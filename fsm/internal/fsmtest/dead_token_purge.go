package fsmtest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/internal/core"
)

// NewAuditedFixture returns a machine that keeps dead tokens until their deaths are audited.
func NewAuditedFixture(t *testing.T) *Fixture {
	b := NewFixture(t)
	b.MustApply(&core.PurgeDead{})
	b.MustApply(&core.EnableAudit{Caller: b.As(b.Root), Device: audit.Device{Path: "f/", Type: "file"}})
	return b
}

// Deaths returns the pending deaths, also as a sorted text of "accessor reason request".
func (b *Fixture) Deaths(limit int) (core.PendingDeaths, string) {
	d := b.M.Tokens.PendingDeaths(limit)
	var out []string
	for _, x := range d.Dead {
		out = append(out, strings.TrimSpace(fmt.Sprint(string(x.Token.Accessor), " ", x.Reason, " ", x.Request)))
	}
	slices.Sort(out)
	return d, strings.Join(out, ", ")
}

func (b *Fixture) ForRequest(id string, c core.Command) *core.ForRequest {
	b.Helper()
	r, err := core.NewForRequest(id, c)
	if err != nil {
		b.Fatal(err)
	}
	return r
}
