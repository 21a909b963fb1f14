package fsmtest

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/recovery"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/policy"
)

// NamespaceID returns the ID of the nth namespace.
func NamespaceID(n int) namespace.ID { return namespace.ID(fmt.Sprintf("%016x", n)) }

// NewNamespace returns the command that creates the nth namespace.
func NewNamespace(n int) *core.CreateNamespace {
	name := fmt.Sprint("team", n)
	return &core.CreateNamespace{
		ID: NamespaceID(n), Name: name, Default: policy.Policy{Name: policy.Default},
		TokenStore: mount.Mount{Path: core.TokenMount, Type: "token", UUID: name, Accessor: name},
	}
}

// ReturnedNamespace returns the step of an undo that brings back an empty namespace.
func ReturnedNamespace(id namespace.ID) *recovery.ReturnNamespace {
	return &recovery.ReturnNamespace{
		Namespace:  namespace.Namespace{ID: id, Parent: namespace.Root, Path: "back/"},
		TokenStore: mount.Mount{Path: id.Key(core.TokenMount), Type: "token", UUID: "back", Accessor: "back"},
	}
}

// InNamespace returns c as the command of a request to a namespace.
func (f *Fixture) InNamespace(id namespace.ID, c core.Command) core.Command {
	f.Helper()
	confined, err := Registry.NewInNamespace(id, c)
	if err != nil {
		f.Fatal(err)
	}
	return confined
}
