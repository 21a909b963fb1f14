package fsm

import (
	"reflect"

	"github.com/tokengrove/grove/fsm/internal/core"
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
