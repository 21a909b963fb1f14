package fsm

import (
	"reflect"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

// IsScoped reports whether c acts within one scope, and not on the cluster. A wrapper of a request, such
// as Once, has the scope of the command inside.
func IsScoped(c Command) bool { return core.IsScoped(c) }

// Declarations lists every command and every area by the name of its type, such as "core.CreateToken".
// The value is true for one that belongs to a scope, and false for one of the cluster.
func Declarations() (commands, areas map[string]bool) {
	commands, areas = map[string]bool{}, map[string]bool{}
	for _, f := range registry.Features {
		for _, c := range f.Commands {
			commands[reflect.TypeOf(c).Elem().String()] = IsScoped(c)
		}
	}
	for _, a := range registry.NewMachine().Areas.All {
		_, areas[reflect.TypeOf(a).Elem().String()] = a.(core.Scoped)
	}
	return commands, areas
}

// NewInNamespace returns the command that applies c in a namespace other than the root namespace.
// It fails unless c can turn its names into keys of that namespace; see core.Namespaced.
func NewInNamespace(id namespace.ID, c Command) (*InNamespace, error) {
	return registry.NewInNamespace(id, c)
}

// NamesOnlyRoot reports whether c, a command of the root namespace, is free of names that could be
// taken for the keys of another namespace.
func NamesOnlyRoot(c Command) bool { return core.Qualify(c, namespace.Root) }

// CheckCreationBelow returns a refusal unless creator may create a token in a namespace below its own.
func CheckCreationBelow(creator *token.Record, sudo bool) error {
	return core.CheckCreationBelow(sudo, creator.Limits, creator.Constraints)
}
