package namespace

import (
	"fmt"
	"strings"
)

// Usage is what counts against the limits of a namespace.
type Usage struct{ Memory, Mounts, Tokens int64 }

// Times returns u multiplied by n.
func (u Usage) Times(n int64) Usage { return Usage{n * u.Memory, n * u.Mounts, n * u.Tokens} }

// Ledger sums the usage of each namespace with that of all below it. It derives from the state, and is no
// part of a snapshot. The zero Ledger is empty, and a nil one ignores additions. It has no account for the
// root namespace.
type Ledger struct{ accounts map[ID]*account }

type account struct {
	total  Usage
	parent ID // "" for a team, and for a namespace without a row
}

// Len returns the number of namespaces with usage or a parent.
func (l *Ledger) Len() int { return len(l.accounts) }

// Usage returns the usage of a namespace and all below it.
func (l *Ledger) Usage(id ID) Usage {
	if a := l.accounts[id]; a != nil {
		return a.total
	}
	return Usage{}
}

// Add adds u, which may be negative, to a namespace and its ancestors.
func (l *Ledger) Add(id ID, u Usage) {
	if l == nil || id == Root {
		return
	}
	for depth := 0; id != "" && depth < MaxDepth; depth++ { // a corrupt snapshot could have a cycle
		a := l.open(id)
		a.total = Usage{a.total.Memory + u.Memory, a.total.Mounts + u.Mounts, a.total.Tokens + u.Tokens}
		l.closeIfEmpty(id, a)
		id = a.parent
	}
}

// AddMemory adds bytes to the namespace of a key.
func (l *Ledger) AddMemory(key string, bytes int) {
	if strings.HasPrefix(key, Mark) {
		l.Add(Of(key), Usage{Memory: int64(bytes)})
	}
}

// SetParent makes the usage of a namespace count for another one, or with Root for none.
func (l *Ledger) SetParent(id, parent ID) {
	if parent == Root {
		parent = ""
	}
	a := l.open(id)
	l.Add(a.parent, a.total.Times(-1))
	a.parent = parent
	l.Add(a.parent, a.total)
	l.closeIfEmpty(id, a)
}

func (l *Ledger) open(id ID) *account {
	a := l.accounts[id]
	if a == nil {
		if l.accounts == nil {
			l.accounts = map[ID]*account{}
		}
		a = new(account)
		l.accounts[ID(strings.Clone(string(id)))] = a // id may be a part of a large text
	}
	return a
}

func (l *Ledger) closeIfEmpty(id ID, a *account) {
	if *a == (account{}) {
		delete(l.accounts, id)
	}
}

// Check verifies that l equals a ledger that was counted anew.
func (l *Ledger) Check(counted *Ledger) error {
	for id, want := range counted.accounts { // order: any failure will do
		if got := l.accounts[id]; got == nil || *got != *want {
			return fmt.Errorf("namespace %s uses %+v, and its account has %+v", id, want.total, l.Usage(id))
		}
	}
	if l.Len() != counted.Len() {
		return fmt.Errorf("%d namespaces use something, and %d have an account", counted.Len(), l.Len())
	}
	return nil
}
