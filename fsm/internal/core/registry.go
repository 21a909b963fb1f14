package core

import (
	"fmt"
	"reflect"
)

// Feature is a part of the state machine outside of the core. Each field may be empty.
type Feature struct {
	Commands []Command     // an empty value of each command
	Areas    func() []Area // makes the areas of one machine
	AddHooks func(*Hooks)
	// These list the kinds of RestoreChange whose edit, or whose creation, can take access away.
	RestrictingEdits, RestrictingCreations []string
}

// Registry is the core with a list of features. It is immutable.
type Registry struct {
	Features []Feature // the first one describes the core
	commands map[Kind]Command
	hooks    Hooks
}

// NewRegistry adds features to the core. Their areas and hooks run in the given order. It panics if
// two commands have the same kind.
func NewRegistry(features ...Feature) *Registry {
	r := &Registry{Features: append([]Feature{coreFeature}, features...), commands: map[Kind]Command{}}
	for _, f := range r.Features {
		for _, c := range f.Commands {
			if err := InsertUnique(r.commands, c.Kind(), c); err != nil {
				panic(fmt.Sprintf("the commands %T and %T have the kind %d", r.commands[c.Kind()], c, c.Kind()))
			}
		}
		if f.AddHooks != nil {
			f.AddHooks(&r.hooks)
		}
	}
	return r
}

// NewCommand returns an empty command of a kind, nil if that is unknown.
func (r *Registry) NewCommand(k Kind) Command {
	if c := r.commands[k]; c != nil {
		return reflect.New(reflect.TypeOf(c).Elem()).Interface().(Command)
	}
	return nil
}
