package fsmtest

import (
	"crypto/sha256"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// Restore makes past the state of the fixture, and returns the report. A preview must give the same
// effects.
func (b *Fixture) Restore(past *core.Machine, limit int) restore.RestoreReport {
	b.Helper()
	return b.restore(past, limit, false)
}

// Revive is Restore for an operator who brings the ended credentials back.
func (b *Fixture) Revive(past *core.Machine, limit int) restore.RestoreReport {
	b.Helper()
	return b.restore(past, limit, true)
}

func (b *Fixture) restore(past *core.Machine, limit int, revive bool) restore.RestoreReport {
	b.Helper()
	present := b.M.Freeze()
	previewed := RestoreFrozen(b.T, past.Freeze())
	previewed.SetLayouts(sampleLayouts())
	past.SetLayouts(sampleLayouts())
	preview := restore.Merge(previewed, b.M, core.Way{Preview: true, Revive: revive})
	restore.DescribeRestore(previewed, &preview, present, b.At, limit)
	report := restore.Merge(past, b.M, core.Way{Revive: revive})
	restore.DescribeRestore(past, &report, present, b.At, limit)
	if got, want := fmt.Sprint(preview.Returned, *preview.Effects), fmt.Sprint(report.Returned, *report.Effects); got != want {
		b.Errorf("the preview says %s, the restore %s", got, want)
	}
	b.M = past
	b.Check()
	b.SnapshotAndRestore()
	return report
}

func WantChanges(t *testing.T, report restore.RestoreReport, want ...string) {
	t.Helper()
	var got []string
	for _, c := range report.Effects.Changes {
		got = append(got, fmt.Sprint(c.Kind, " ", c.Effect, " ", strings.Join(c.Names, ",")))
	}
	if !slices.Equal(got, want) {
		t.Errorf("changes:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func NewKeepingFixture(t *testing.T) *Fixture {
	b := NewFixture(t)
	b.MustApply(&core.SetClusterVersion{Version: core.KeptStorageVersion})
	return b
}

// sampleLayouts resemble those of the engines, which test/contract checks.
func sampleLayouts() storage.Layouts {
	retire := func(s storage.Store, name string, e storage.Entry, _ token.Instant) storage.Store {
		return s.Put(fmt.Sprint("former", name, "-", e.Version), e)
	}
	withLeases := storage.Layout{Objects: []storage.Object{
		{Prefix: "config", Class: storage.Credential, Retire: retire}, {Prefix: "former", Class: storage.Retired},
	}}
	return storage.Layouts{
		Secrets: map[string]storage.Layout{"database": withLeases, "webhook": withLeases},
		Methods: map[string]storage.Layout{
			"userpass": {
				Objects:     []storage.Object{{Prefix: "crl/", Class: storage.Revocation}},
				StoredNames: map[string]string{"password_hash": "hash", "bind_secret_id": "unbound", "crl": storage.WholeEntry},
			},
			"approle": {Objects: []storage.Object{
				{Prefix: "role/", IndexKey: func(_ string, e []byte) string {
					return fmt.Sprintf("role_id/%x", sha256.Sum256([]byte(storage.Field[string](e, "role_id"))))
				}},
				{Prefix: "secret_id/", Issued: true, IndexKey: func(name string, e []byte) string {
					return path.Join("accessor", path.Dir(name), storage.Field[string](e, "accessor"))
				}},
				{Prefix: "accessor/", Issued: true},
			}},
		},
	}
}
