package restore

import "github.com/tokengrove/grove/fsm/internal/core"

// Part gives a feature access to a Rewind. A feature that takes notes between commands embeds it in a
// struct, of which each Rewind makes one.
type Part struct{ *Rewind }

func (p *Part) attach(rw *Rewind) { p.Rewind = rw }

type partPointer[T any] interface {
	*T
	core.Past
	attach(*Rewind)
}

// PartOf returns the part of type T of a Rewind.
func PartOf[T any, P partPointer[T]](p core.Past) P {
	rw := p.(*Rewind)
	for _, part := range rw.parts {
		if found, ok := part.(P); ok {
			return found
		}
	}
	part := P(new(T))
	part.attach(rw)
	rw.parts = append(rw.parts, part)
	return part
}

// With adapts a function of a part for a hook.
func With[T any, P partPointer[T]](f func(P)) func(core.Past) {
	return func(p core.Past) { f(PartOf[T, P](p)) }
}

// Keep is Fate.By for a function of a part.
func Keep[T any, P partPointer[T]](f core.Fate, keep func(P)) core.Outcome { return f.By(With(keep)) }
