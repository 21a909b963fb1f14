package undo

import (
	"strings"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
)

// addOutside lists the effects of a command of the request that no undo takes back.
func (l *losses) addOutside(c core.Command) {
	add := func(kind, name, detail string) {
		l.outside = ordered.Put(l.outside, kind+" "+name, away(restore.Outside, detail).about(kind, name), 0)
	}
	now := l.History.Meta.At
	leases.Of(l.Past).Table.Walk("", "", func(row *lease.Lease) bool {
		_, had := leases.Of(l.Past).Get(row.ID, now)
		if _, has := leases.Of(l.History).Get(row.ID, now); had && !has {
			add("lease", row.ID, "its resource, such as a database user, is removed: its holder must ask for a new one")
		}
		return true
	})
	for row := range leases.CertificatesOf(l.Past).Table.Records {
		before, had := leases.CertificatesOf(l.Past).FindByID(row.ID(), now)
		after, _ := leases.CertificatesOf(l.History).FindByID(row.ID(), now)
		if had && before.RevokedAt == 0 && after.RevokedAt != 0 {
			add("certificate", leases.SerialText(row.Serial()), "its revocation is published: its holder must ask for a new one")
		}
	}
	const unstored = "Grove does not store batch tokens, so any that the request has ended stay ended"
	if c, ok := c.(*entity.Offboard); ok {
		add("batch_tokens", "entity "+c.Entity.String(), unstored)
	}
	for _, e := range l.StepEvents() {
		switch {
		case e.Type == core.EventKeyRevoked:
			add("previous_key", string(e.Token.Accessor()), "the overlap of a rotation stays ended")
		case e.Type != core.EventTokenRevoked:
		case e.Cause == core.CausePrefix && issuesTokens(e.Detail.Prefix):
			add("batch_tokens", e.Detail.Prefix, unstored)
		}
	}
}

// issuesTokens reports whether a prefix is a whole namespace, or lies at or below its path auth.
func issuesTokens(prefix string) bool {
	name := namespace.NameOf(prefix + "/")
	return name == "" || strings.HasPrefix(name, "auth/")
}
