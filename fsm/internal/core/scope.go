package core

// Scoped is implemented by the commands and areas that belong to one scope: the part of the state that
// is administered in one namespace. See Namespaced for those that work outside of the root namespace.
// Every other command and area belongs to the cluster.
type Scoped interface {
	// Scoped is a marker method, and is never called.
	Scoped()
}

// IsScoped reports whether c and all the commands that it wraps are Scoped.
func IsScoped(c Command) bool {
	for {
		if _, ok := c.(Scoped); !ok {
			return false
		}
		w, ok := c.(Wrapper)
		if !ok || w.Wrapped() == nil {
			return true
		}
		c = w.Wrapped()
	}
}
