package fsm

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/storage"
)

// The cases run in contractHome, a child of contractTeam. contractFormer has had the team's name before.
const (
	contractFormer namespace.ID = "00000000000000a1"
	contractTeam   namespace.ID = "00000000000000a2"
	contractHome   namespace.ID = "00000000000000a3"
)

func contractNamespace(id namespace.ID, name string) *CreateNamespace {
	return &CreateNamespace{
		ID: id, Name: name, Default: policy.Policy{Name: policy.Default},
		TokenStore: mount.Mount{Path: "auth/token/", Type: "token", UUID: string(id), Accessor: string(id)},
	}
}

// contractInside returns the command of a request to a namespace, or c itself if only root can send it.
func contractInside(id namespace.ID, c Command) Command {
	if confined, err := contractRegistry.NewInNamespace(id, c); err == nil && id != namespace.Root {
		return confined
	}
	return c
}

// contractDeletion deletes a namespace, and removes its content.
func contractDeletion(id namespace.ID) []Command {
	return append([]Command{&DeleteNamespace{ID: id}}, slices.Repeat([]Command{&Tick{}}, 10)...)
}

// contractPrelude leads from a cluster without namespaces to the state from which the cases start.
func contractPrelude(mounts []mount.Mount) []Command {
	log := slices.Concat([]Command{contractNamespace(contractFormer, "shop")}, contractDeletion(contractFormer), []Command{
		contractNamespace(contractTeam, "shop"), contractInside(contractTeam, contractNamespace(contractHome, "dev")),
	})
	for _, mt := range mounts {
		log = append(log, contractInside(contractHome, &EnableMount{Mount: mt}))
	}
	return log
}

// TestGoingBackContractInNamespaces repeats each case whose command a namespace can send.
func TestGoingBackContractInNamespaces(t *testing.T) {
	s := newContractTable(t, contractState{contractRegistry.NewMachine().Freeze()}, contractHome)
	shown, refusals := map[Kind]bool{}, map[Kind]error{}
	for _, inRoot := range s.cases {
		c, kind := *inRoot, inRoot.command().Kind()
		c.log = nil
		for _, command := range inRoot.log {
			c.log = append(c.log, contractInside(contractHome, command))
		}
		if c.command() == inRoot.command() {
			continue
		}
		if c.mistake != nil {
			c.mistake = contractInside(contractHome, c.mistake)
		}
		m := s.base.thaw(t)
		if err := c.tryLog(t, m); err != nil { // its set-up may need the root namespace
			refusals[kind] = fmt.Errorf("%s: %w", inRoot.name(), err)
			continue
		}
		shown[kind] = true
		t.Run(inRoot.name(), func(t *testing.T) {
			t.Parallel()
			t.Run("older", func(t *testing.T) { c.run(t, s.base, contractFate(t, m, c.command())) })
			history := slices.Concat(s.prelude, c.log)
			t.Run("younger", func(t *testing.T) { checkYoungerNamespace(t, s.empty, history) })
			t.Run("made again", func(t *testing.T) { checkYoungerNamespace(t, s.empty.after(t, history[0]), history[1:]) })
			t.Run("deleted", func(t *testing.T) { checkDeletedNamespace(t, contractState{m.Freeze()}) })
		})
	}
	for kind, err := range refusals {
		if !shown[kind] {
			t.Errorf("no case of this command works in a namespace: %v", err)
		}
	}
}

// tryLog applies the log of a case, and returns the reason why its command has no effect to follow.
func (c contractCase) tryLog(t *testing.T, m *core.Machine) error {
	if err := contractTry(m, c.log[:len(c.log)-1]...); err != nil {
		return err
	}
	before, _ := contractProbe(t, m, c.probe)
	if err := contractTry(m, c.command()); err != nil {
		return err
	}
	if after, _ := contractProbe(t, m, c.probe); after == before && c.probe != "" && c.effect != effectTakesAgain {
		return errors.New("the command changes nothing")
	}
	return m.Check()
}

// contractWaysBack visits the states after the ways that go back to a moment and merge it with the present.
func contractWaysBack(t *testing.T, moment contractState, later []Command, visit func(way contractWay, present, next *core.Machine)) {
	t.Helper()
	present := moment.thaw(t)
	contractApply(t, present, later...)
	for _, way := range []contractWay{waySnapshot, wayMoment, wayUndo, wayAtStandby, wayAtPrimary} {
		next := contractCase{}.goBack(t, way, moment, present, later)
		contractApply(t, next, &Tick{})
		if err := next.Check(); err != nil {
			t.Errorf("%s: %v", way, err)
		}
		if way != wayAtPrimary {
			if got, want := contractRootNames(t, next), contractRootNames(t, moment.thaw(t)); !slices.Equal(got, want) {
				t.Errorf("%s: the root namespace has %q, want %q", way, got, want)
			}
		}
		visit(way, present, next)
	}
}

// contractRootNames returns the names of the mounts and identities of the root namespace.
func contractRootNames(t *testing.T, m *core.Machine) (names []string) {
	for _, probe := range []string{"mounts.Path", "entities.Name", "groups.Name"} {
		rows, _ := contractProbe(t, m, probe)
		names = append(names, strings.Fields(rows)...)
	}
	return slices.DeleteFunc(names, func(quoted string) bool { return strings.HasPrefix(quoted[1:], namespace.Mark) })
}

func checkYoungerNamespace(t *testing.T, moment contractState, later []Command) {
	contractWaysBack(t, moment, later, func(way contractWay, present, next *core.Machine) {
		if way == wayAtPrimary || way == wayAtStandby {
			return
		}
		for mt, s := range present.Freeze().Mounts {
			s.Walk(storage.KeptPrefix, func(key string, _ storage.Entry) bool {
				kept, home := next.Mounts.MountByUUID(mt.UUID), next.Namespaces.Table.Get(namespace.Of(mt.Path))
				if home == nil || kept.Path != mt.Path {
					t.Errorf("%s: got %s at %q and the namespace %+v, want it at %q", way, key, kept.Path, home, mt.Path)
				}
				return true
			})
		}
		if intents, _ := contractProbe(t, next, "plugin_intents"); intents != "" && !next.Namespaces.Table.IsWhole(contractHome) {
			t.Errorf("%s: got the intents %s, want their namespace too", way, intents)
		}
		policies, roles := next.Rules.KeysIn(contractHome)
		_, hasLogin := next.Mounts.Get(contractHome.Key("auth/u/"))
		if tokens := next.Namespaces.Usage(contractHome).Tokens; len(policies)+len(roles) > 0 || hasLogin || tokens > 0 {
			t.Errorf("%s: got %q, %q, a login (%t) and %d tokens, want none", way, policies, roles, hasLogin, tokens)
		}
	})
}

func checkDeletedNamespace(t *testing.T, moment contractState) {
	var later []Command
	moment.thaw(t).Namespaces.Table.Children(contractHome, func(n *namespace.Namespace) bool {
		later = append(later, &DeleteNamespace{ID: n.ID})
		return true
	})
	contractWaysBack(t, moment, append(later, &DeleteNamespace{ID: contractHome}), func(way contractWay, _, next *core.Machine) {
		returns := way != wayMoment && way != wayAtPrimary
		if exists := next.Namespaces.Table.Get(contractHome) != nil; exists != returns {
			t.Errorf("%s: the namespace exists: %t, want %t", way, exists, returns)
		}
	})
}
