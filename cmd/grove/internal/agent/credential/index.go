package credential

import (
	"maps"
	"slices"
)

// label is a property by which the store finds entries without visiting the others.
type label struct {
	kind  labelKind
	value string
}

type labelKind int

const (
	hasSource labelKind = iota
	hasToken
	hasAccessor
	hasLease
	hasRequester // the token of the request
)

func (e *Entry) labels() []label {
	all := []label{{hasSource, string(e.Key.Source)}, {hasLease, e.Secret.LeaseID}, {hasRequester, e.Token}}
	if auth := e.Secret.Auth; auth != nil {
		all = append(all, label{hasToken, auth.ClientToken}, label{hasAccessor, auth.Accessor})
	}
	return slices.DeleteFunc(all, func(l label) bool { return l.value == "" })
}

// index holds the entries of each label.
type index map[label]map[*Entry]struct{}

func (x index) add(e *Entry) {
	for _, l := range e.labels() {
		if x[l] == nil {
			x[l] = map[*Entry]struct{}{}
		}
		x[l][e] = struct{}{}
	}
}

func (x index) remove(e *Entry) {
	for _, l := range e.labels() {
		if delete(x[l], e); len(x[l]) == 0 {
			delete(x, l)
		}
	}
}

// WithToken returns the entries whose credential is a token.
func (s *Store) WithToken(token string) []*Entry { return s.labeled(label{hasToken, token}) }

// WithAccessor returns the entries whose token has an accessor.
func (s *Store) WithAccessor(accessor string) []*Entry {
	return s.labeled(label{hasAccessor, accessor})
}

// WithLease returns the entries that have the ID of a lease, in any namespace.
func (s *Store) WithLease(id string) []*Entry { return s.labeled(label{hasLease, id}) }

// RequestedBy returns the entries that the token in an entry has requested.
func (s *Store) RequestedBy(e *Entry) []*Entry { return s.labeled(label{hasRequester, e.ownToken()}) }

func (s *Store) labeled(l label) []*Entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.index[l]))
}
