package identity

import "github.com/tokengrove/grove/fsm/ordered"

// KeepDerivedIDs records that the users of a mount may have tokens with derived IDs.
func (s *Store) KeepDerivedIDs(mount string) {
	s.deriving = ordered.Put(s.deriving, mount, struct{}{}, 0)
}

// DerivesIDs reports whether a new alias at the mount takes over the derived ID of its user, unless
// that ID is Used.
func (s *Store) DerivesIDs(mount string) bool {
	_, ok := ordered.Get(s.deriving, mount)
	return ok
}

// Used reports whether id belongs to a stored entity, or is the derived ID of a deleted one.
func (s *Store) Used(id ID) bool {
	_, at := s.findID(id)
	return at != 0 || s.isRetired(id)
}

func (s *Store) isRetired(id ID) bool {
	_, ok := ordered.Get(s.retired, id.key())
	return ok
}

// retire remembers the ID of a deleted entity if it could be derived again.
func (s *Store) retire(id ID) {
	if !id.isRandom() {
		s.retired = ordered.Put(s.retired, id.key(), struct{}{}, 0)
	}
}
