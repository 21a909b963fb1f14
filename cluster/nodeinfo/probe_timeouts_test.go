package nodeinfo

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/cluster/task"
)

func TestProbeTimeoutFollowsTheMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ms = time.Millisecond
		p := probeTimeouts{usual: 300 * ms, tasks: task.NewGroup()}
		for i, c := range []struct{ answer, want time.Duration }{
			{600 * ms, 300 * ms}, {600 * ms, 600 * ms}, {time.Hour, 1500 * ms}, {time.Hour, 300 * ms},
		} {
			start := time.Now()
			p.call(t.Context(), "a:1", func(ctx context.Context) ([]byte, error) {
				task.Sleep(ctx, c.answer)
				return nil, ctx.Err()
			})
			if got := time.Since(start); got != c.want {
				t.Errorf("probe %d took %v, want %v", i, got, c.want)
			}
			p.tasks.Wait()
		}
	})
}
