package child

import (
	"io"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/poll"
)

func TestStopKillsWhatIgnoresTheSignal(t *testing.T) {
	const stubborn = `trap "" TERM; echo; exec sleep 600`
	for script, ownGroup := range map[string]bool{stubborn: false, "(" + stubborn + ") & wait": true} {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		p, err := Start(Command{Args: []string{"sh", "-c", script}, Env: os.Environ(), Stdout: w, OwnGroup: ownGroup})
		if w.Close(); err != nil {
			t.Fatal(err)
		}
		r.SetDeadline(time.Now().Add(poll.Patience))
		r.Read(make([]byte, 1)) // the trap is set
		p.Stop(syscall.SIGTERM, 50*time.Millisecond)
		if _, err := io.ReadAll(r); err != nil {
			t.Errorf("%s: a process still holds the output: %v", script, err)
		}
	}
}
