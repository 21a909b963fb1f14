package fsmtest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/token"
)

func NewCurrentFixture(t *testing.T) *Fixture {
	b := NewFixture(t)
	b.UpgradeCluster()
	return b
}

// MarkMoment makes the present state, or that before cfg.Before, the moment of a later rewind.
func (b *Fixture) MarkMoment(cfg restore.RewindConfig) *restore.Rewind {
	b.Helper()
	b.M.SetLayouts(sampleLayouts())
	rw, err := restore.NewRewind(b.M, cfg)
	if err != nil {
		b.Fatal(err)
	}
	return rw
}

// Rewind restores the fixture to the moment.
func (b *Fixture) Rewind(rw *restore.Rewind) restore.RestoreReport {
	b.Helper()
	m, report, present, err := rw.Merge()
	if err != nil {
		b.Fatal(err)
	}
	restore.DescribeRestore(m, &report, present, b.At, 10)
	b.M = m
	b.Check()
	b.SnapshotAndRestore()
	return report
}

func WantLater(t *testing.T, report restore.RestoreReport, want ...string) {
	t.Helper()
	var got []string
	for _, c := range report.Later.Listed {
		got = append(got, fmt.Sprintf("%s of %s: %d tokens, undone %v", c.Kind, c.Target, c.Tokens, c.Undone))
	}
	if !slices.Equal(got, want) {
		t.Errorf("later changes:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func (b *Fixture) RevokeByFilter(text string) *search.RevokeByFilter {
	return &search.RevokeByFilter{Caller: b.As(b.Root), Filter: text, Dialect: b.M.FilterDialect()}
}

func WithMeta(pairs ...string) func(*token.Record) {
	return func(r *token.Record) {
		r.Meta = map[string]string{}
		for pair := range slices.Chunk(pairs, 2) {
			r.Meta[pair[0]] = pair[1]
		}
	}
}

// RecoverSecrets returns the command that takes a folder from past.
func (b *Fixture) RecoverSecrets(past *core.Machine, from, to string) *kvstore.RecoverSecrets {
	source := kvstore.Of(past).Table("kv")
	bindings := make([]byte, source.Summarize(kv.Selection(from)).Versions*kv.BindingBytes)
	folder := source.Only(kv.Selection(from), func(string) bool { return true })
	return &kvstore.RecoverSecrets{
		Copy: kvstore.CopySecrets{Caller: b.As(b.Root), From: kvstore.SecretPath{Name: from}, To: SecretAt(to), Bindings: bindings},
		Rows: kvstore.RowsOfTable(folder),
	}
}
