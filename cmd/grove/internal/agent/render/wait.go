package render

import (
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
)

// waits implements the option wait, by the index of the template. It outlasts a login.
type waits map[int]*change

// change is the state of one template's files. Its times are zero while the files are current.
type change struct {
	written, latest [sha256.Size]byte
	due, deadline   time.Time
}

// holdsBack reports whether the outputs of a template must wait. The first ones never do.
func (w waits) holdsBack(template int, wait config.Wait, outputs []output) bool {
	if wait.Min == 0 {
		return false
	}
	digest, now, c := digestOf(outputs), time.Now(), w[template]
	if c != nil && digest != c.written {
		if c.deadline.IsZero() {
			c.deadline = now.Add(wait.Max)
		}
		if digest != c.latest {
			c.latest, c.due = digest, now.Add(min(wait.Min, c.deadline.Sub(now)))
		}
		if now.Before(c.due) {
			return true
		}
	}
	w[template] = &change{written: digest, latest: digest}
	return false
}

// next fires when the first change that was waiting at the given time is due. An older one belongs to
// a template that fails, and waits for its retry.
func (w waits) next(since time.Time) <-chan time.Time {
	var first time.Time
	for _, c := range w {
		if c.due.After(since) && (first.IsZero() || c.due.Before(first)) {
			first = c.due
		}
	}
	if first.IsZero() {
		return nil
	}
	return time.After(time.Until(first))
}

func digestOf(outputs []output) [sha256.Size]byte {
	hash := sha256.New()
	for _, o := range outputs {
		fmt.Fprintf(hash, "%q %q\n", o.Path, o.content)
	}
	return [sha256.Size]byte(hash.Sum(nil))
}
