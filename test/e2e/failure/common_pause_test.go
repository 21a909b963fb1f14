package failure

import (
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestPauseOfAllNodesEndsNoTerm stops all nodes for longer than every timeout, as an overloaded machine does. It
// starts anew if the test itself was too slow to resume them together.
func TestPauseOfAllNodesEndsNoTerm(t *testing.T) {
	t.Parallel()
	const pause, pauses = 4 * time.Second, 3
	c := start(t, 3)
	elections := func() (n int) {
		for _, nd := range c.Nodes {
			log, err := os.ReadFile(nd.Log())
			if err != nil {
				t.Fatal(err)
			}
			n += strings.Count(string(log), "election won")
		}
		return n
	}
	signalAll := func(s syscall.Signal) {
		for _, nd := range c.Nodes {
			nd.Signal(s)
		}
	}
	writeEverywhere := func() {
		for _, nd := range c.Nodes {
			c.Create(nd, c.Root, nil)
		}
	}
	c.Await("the leader keeps its term through the pauses", func() bool {
		writeEverywhere()
		before := elections()
		for range pauses {
			signalAll(syscall.SIGSTOP)
			<-time.After(pause)
			signalAll(syscall.SIGCONT)
			writeEverywhere()
		}
		return before > 0 && elections() == before
	})
}
