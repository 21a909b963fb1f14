package render

import (
	"errors"
	"path/filepath"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
)

func TestWaitJoinsChangesUpToItsMaximum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		input := filepath.Join(t.TempDir(), "input")
		cmdtest.WriteFile(t, input, "start")
		r, client := newRenderer(t, &database{}, `{{ file "`+input+`" }}`)
		r.Templates[0].Wait = config.Wait{Min: 10 * time.Second, Max: 31 * time.Second}
		go r.Run(t.Context(), client)
		expect := func(after time.Duration, want string) {
			t.Helper()
			keepalive.Pause(t.Context(), after)
			if got := cmdtest.ReadFile(t, r.Templates[0].Destination.Path); got != want {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
		expect(time.Second/2, "start")
		for i := range 5 {
			cmdtest.WriteFile(t, input, strconv.Itoa(i))
			expect(6*time.Second, "start")
		}
		expect(3*time.Second, "4")
		cmdtest.WriteFile(t, input, "last")
		expect(9*time.Second, "4")
		expect(4*time.Second, "last")
	})
}

func TestErrorFatalExemptsATemplate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, client := newRenderer(t, &database{}, `{{ parseInt "a" }}`, "fine")
		r.ExitOnRetryFailure, r.Templates[0].ToleratesErrors = true, true
		ended := make(chan error, 1)
		go func() { ended <- r.Run(t.Context(), client) }()
		select {
		case err := <-ended:
			t.Errorf("got %v, want further retries", err)
		case <-time.After(time.Hour):
		}
	})
}

func TestBackoffOfTheMethodSetsTheTimeUntilTheExit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, client := newRenderer(t, &database{}, `{{ secret "missing" }}`)
		r.ExitOnRetryFailure, r.MinBackoff, r.MaxBackoff = true, time.Second, time.Second
		start := time.Now()
		if err := r.Run(t.Context(), client); err == nil || time.Since(start) > 12*time.Second {
			t.Errorf("got %v after %s, want an error after 12 pauses of a second", err, time.Since(start))
		}
	})
}

func TestSourceWithoutByteOrderMarkIsRefused(t *testing.T) {
	source := filepath.Join(t.TempDir(), "source")
	cmdtest.WriteFile(t, source, cmdtest.Encodings(t, `{{ "a" }}`)["UTF-16"][2:])
	if _, err := readSource(source); !errors.Is(err, errSyntax) {
		t.Errorf("got %v, want an error of syntax", err)
	}
}
