package leasecount

// Tie is a certificate that counts like a lease, because it ends with its token.
type Tie struct {
	Key    string // orders the ties
	Holder uint64 // the number of its token among those with ties
	Subject
}

// TieTable is the table of certificates, as the counts of the quotas see it.
type TieTable interface {
	// Ties returns an upper bound of the ties that count.
	Ties() int
	// Watch sets the watcher. nil removes it.
	Watch(TieWatcher)
	// StartCensus returns a census that has visited nothing.
	StartCensus() TieCensus
}

// TieWatcher follows the ties that count. Its methods must not change the table.
type TieWatcher interface {
	// TieHeld receives 1 for a new tie, and -1 before its end.
	TieHeld(t Tie, n int)
	// HolderEnded reports that no tie of the holder with that number counts any longer.
	HolderEnded(number uint64)
}

// TieCensus visits the ties that existed at its start, in bounded steps between which the table may
// change. It is complete when the limits of its steps add up to the table's Ties at the start.
type TieCensus interface {
	// Awaits reports whether a later step will visit the tie, if it still counts then.
	Awaits(Tie) bool
	// Step inspects at most limit ties.
	Step(limit int, visit func(Tie))
}
