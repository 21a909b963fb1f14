package transit

import (
	"context"
	"crypto/rsa"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/engine"
)

const (
	// maxGenerations and maxBatches bound the costly requests that run or wait. Each holds one of the
	// node's request slots, most of which must stay free for other requests.
	maxGenerations = 32
	maxBatches     = 256
	// turnLength is the time after which a long request lets others have its processor.
	turnLength = 2 * time.Millisecond
)

var (
	errBusy = engine.Unreachable("too many RSA keys or large batches are in progress on this node, " +
		"and nothing was done: try again")
	errTooLong = engine.Unreachable("the request needs too long, and nothing was done: " +
		"try again, or ask for less at once")
)

// cpuTurns divides costly work into turns on the node's CPU slots, which clients share fairly.
type cpuTurns struct {
	client *engine.Client
	leave  func() // nil outside of a turn
	end    time.Time
}

func turnsOf(rq *engine.Request) *cpuTurns { return &cpuTurns{client: &rq.Client} }

// wait must precede each step of the work, and stop must follow the last one.
func (t *cpuTurns) wait(ctx context.Context) error {
	if t.leave != nil {
		if time.Now().Before(t.end) {
			return nil
		}
		t.stop()
		runtime.Gosched()
	}
	if ctx.Err() != nil {
		return errTooLong
	}
	if t.client.WaitForCPU == nil {
		return nil
	}
	leave, err := t.client.WaitForCPU(ctx)
	if err == nil {
		t.leave, t.end = leave, time.Now().Add(turnLength)
	}
	return err
}

func (t *cpuTurns) stop() {
	if t.leave != nil {
		t.leave()
		t.leave = nil
	}
}

// rsaGenerator generates RSA keys on at most half of the processors. A key takes up to seconds, for
// which logins would otherwise find all CPU slots taken.
type rsaGenerator struct {
	slots   chan struct{}
	pending atomic.Int32
	newKey  func(rq *engine.Request, bits int) (*rsa.PrivateKey, error)
}

func newRSAGenerator() *rsaGenerator {
	return &rsaGenerator{
		slots:  make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)),
		newKey: func(rq *engine.Request, bits int) (*rsa.PrivateKey, error) { return rsa.GenerateKey(rq.Rand, bits) },
	}
}

// generate returns the request's new key, which is the same when its handler runs again.
func (g *rsaGenerator) generate(ctx context.Context, rq *engine.Request, t *keyType) (*rsa.PrivateKey, error) {
	return engine.Once(rq, t.name, func() (*rsa.PrivateKey, error) {
		defer g.pending.Add(-1)
		if g.pending.Add(1) > maxGenerations {
			return nil, errBusy
		}
		select {
		case g.slots <- struct{}{}:
			defer func() { <-g.slots }()
		case <-ctx.Done():
			return nil, errBusy
		}
		turns := turnsOf(rq)
		defer turns.stop()
		if err := turns.wait(ctx); err != nil {
			return nil, err
		}
		return g.newKey(rq, t.rsaBits)
	})
}
