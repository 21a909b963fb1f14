package transit

import (
	"context"
	"crypto/rsa"
	"runtime"
	"time"

	"github.com/tokengrove/grove/engine"
)

// turnLength is the time after which a long request lets others have its processor.
const turnLength = 2 * time.Millisecond

var errTooLong = engine.Unreachable("the request needs too long, and nothing was done: " +
	"try again, or ask for less at once")

// cpuTurns divides costly work into turns of the node's scheduler.
type cpuTurns struct {
	rq    *engine.Request
	leave func() // nil outside of a turn
	end   time.Time
}

func turnsOf(rq *engine.Request) *cpuTurns { return &cpuTurns{rq: rq} }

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
	leave, err := t.rq.AwaitCPU(ctx, engine.ShortWork)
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

// generateRSA returns the request's new key, which is the same when its handler runs again.
func (b *backend) generateRSA(ctx context.Context, rq *engine.Request, t *keyType) (*rsa.PrivateKey, error) {
	return engine.Once(rq, t.name, func() (*rsa.PrivateKey, error) {
		if ctx.Err() != nil {
			return nil, errTooLong
		}
		leave, err := rq.AwaitCPU(ctx, engine.KeyWork(t.rsaBits))
		if err != nil {
			return nil, err
		}
		defer leave()
		return b.newRSAKey(rq.Rand, t.rsaBits)
	})
}
