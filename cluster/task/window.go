package task

import "time"

// minCrowd is the number of concurrent callers below which a Window never delays a batch.
const minCrowd = 6

// Window decides how long a batch waits for more callers. A caller that has just received its result
// often returns at once with another request. Without a window, such callers split into groups that
// take turns, and every group pays the fixed cost of a batch: messages, wake-ups and disk syncs.
//
// A Window is for one goroutine. The zero value is closed.
type Window struct {
	target int // the window is open while a batch is smaller
	timer  *time.Timer
}

// Open opens the window until nine tenths of crowd have arrived, for at most limit. crowd is the
// number of callers that the last batch has answered, plus those that were waiting by then.
func (w *Window) Open(crowd int, limit time.Duration) {
	if crowd < minCrowd {
		w.Close()
		return
	}
	w.target = crowd - crowd/10
	if w.timer == nil {
		w.timer = time.NewTimer(limit)
		return
	}
	w.timer.Reset(limit)
}

// Missing returns the number of callers for which a batch of the given size still waits.
func (w *Window) Missing(size int) int { return max(0, w.target-size) }

// Expired yields when the limit has passed. The receiver must call Close.
func (w *Window) Expired() <-chan time.Time {
	if w.target == 0 {
		return nil
	}
	return w.timer.C
}

// Close ends the waiting.
func (w *Window) Close() {
	if w.target > 0 {
		w.target = 0
		w.timer.Stop()
	}
}
