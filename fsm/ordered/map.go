package ordered

// Map is a Tree with methods, for the tables that package fsm returns to other programs. State is stored
// in a Tree, because each type of Map adds to the compile time of all importers.
type Map[V any] Tree[V]

// Len returns the number of entries.
func (m Map[V]) Len() int { return m.root.size() }

// Weight returns the sum of all weights.
func (m Map[V]) Weight() int { return m.root.total() }

// Get returns the value at key.
func (m Map[V]) Get(key string) (v V, ok bool) { return Get(Tree[V](m), key) }

// Floor returns the entry with the greatest key ≤ key, and the smallest key above key.
func (m Map[V]) Floor(key string) (floor string, v V, next string) { return Floor(Tree[V](m), key) }

// At returns the value at key, or the zero value.
func (m Map[V]) At(key string) V { return At(Tree[V](m), key) }

// All yields all entries in order.
func (m Map[V]) All(yield func(key string, v V) bool) { m.From("", yield) }

// From yields the entries whose keys are ≥ key, in order.
func (m Map[V]) From(key string, yield func(key string, v V) bool) { From(Tree[V](m), key, yield) }

// Keys returns the keys in order.
func (m Map[V]) Keys() []string { return m.root.appendKeys(nil) }

// Values returns the values in the order of their keys.
func (m Map[V]) Values() []V { return Values(Tree[V](m)) }

// Put returns a Map with a value at key.
func (m Map[V]) Put(key string, v V, weight int) Map[V] {
	return Map[V](Put(Tree[V](m), key, v, weight))
}

// Delete returns a Map without key.
func (m Map[V]) Delete(key string) Map[V] { return Map[V](Delete(Tree[V](m), key)) }

// DeleteRange returns a Map without the keys that are ≥ from and < to.
func (m Map[V]) DeleteRange(from, to string) Map[V] { return Map[V](DeleteRange(Tree[V](m), from, to)) }

// DeleteFunc returns a Map without the values for which del returns true.
func (m Map[V]) DeleteFunc(del func(V) bool) Map[V] { return Map[V](DeleteFunc(Tree[V](m), del)) }

// Cut splits the map: cut has the keys that start with prefix, rest has all others.
func (m Map[V]) Cut(prefix string) (rest, cut Map[V]) {
	outside, inside := Cut(Tree[V](m), prefix)
	return Map[V](outside), Map[V](inside)
}
