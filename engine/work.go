package engine

import "context"

// Work is a kind of costly computation. One scheduler of the node shares the processors among the work
// of all engines, so an engine needs no queue of its own.
type Work int

const (
	// ShortWork takes a fraction of a second, such as a password hash or a signature.
	ShortWork Work = iota
	// LongWork can take seconds, and has a queue of its own, so that short work never waits behind it.
	LongWork
	// PublicList signs a revocation list for a caller without a token. Each of the three public kinds has a
	// queue of its own, so none delays another.
	PublicList
	// PublicStatus signs a statement about a stored object for a caller without a token.
	PublicStatus
	// PublicGuess is PublicStatus for a name that the caller may have invented.
	PublicGuess
	// BriefWork takes a few milliseconds, such as the evaluation of a request. Its turn ends at the next wait.
	BriefWork
)

// AwaitCPU waits until the request may do a piece of work. On success, the caller must call leave before
// it waits again.
func (rq *Request) AwaitCPU(ctx context.Context, work Work) (leave func(), err error) {
	switch c := &rq.Client; {
	case work != ShortWork && c.Schedule != nil:
		return c.Schedule(ctx, work)
	case c.WaitForCPU != nil:
		return c.WaitForCPU(ctx)
	}
	return func() {}, nil
}

// AwaitTeamCPU is AwaitCPU for the signatures of a login, whose cost depends on the keys of the mount. It waits only
// in a namespace, because the keys of the root namespace are trusted.
func (rq *Request) AwaitTeamCPU(ctx context.Context) (leave func(), err error) {
	if rq.Outside.AllowsAmbient() {
		return func() {}, nil
	}
	return rq.AwaitCPU(ctx, BriefWork)
}

// KeyWork returns the kind of work that generates an RSA key of the given size.
func KeyWork(bits int) Work {
	if bits > 2048 {
		return LongWork
	}
	return ShortWork
}

// ReserveMemory must precede the building of a large value, such as a response. It waits while the client has its share
// of the node's memory, so the request must hold no turn of AwaitCPU. The reservation lasts until the response is sent.
func (rq *Request) ReserveMemory(bytes int) error {
	if rq.Client.Reserve == nil {
		return nil
	}
	return rq.Client.Reserve(int64(bytes))
}
