package livelog

import (
	"io"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
)

func newLog(t *testing.T, out io.Writer, level, format string) *Log {
	t.Helper()
	l, err := New(out, level, format)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func follow(t *testing.T, l *Log, level, format string) (lines <-chan []byte, stop func()) {
	t.Helper()
	lines, stop, err := l.Follow(level, format)
	if err != nil {
		t.Fatal(err)
	}
	return lines, stop
}

func waiting(lines <-chan []byte) (text string) {
	for len(lines) > 0 {
		text += string(<-lines)
	}
	return text
}

func TestNoLineHasAToken(t *testing.T) {
	const id = "hvs.0123456789abcdefghijklmn"
	for _, format := range []string{"standard", "json"} {
		var out strings.Builder
		l := newLog(t, &out, "", format)
		lines, _ := follow(t, l, "", format)
		l.Logger().Error("request failed", "path", "secret/"+id)
		for _, got := range []string{out.String(), waiting(lines), string(l.Recent())} {
			if !strings.Contains(got, "secret/(token)") {
				t.Errorf("%s: got %q, want the path without its token", format, got)
			}
		}
	}
}

func TestEachPartHasItsLevel(t *testing.T) {
	var out strings.Builder
	l := newLog(t, &out, "warn", "")
	written := func() string {
		out.Reset()
		l.Logger().Named("node1").Named("raft-net").With("id", 7).Debug("of raft")
		l.Logger().Debug("of the core")
		return out.String()
	}
	if err := l.SetLevel("raft", "debug"); err != nil {
		t.Fatal(err)
	}
	if got := written(); !strings.Contains(got, "grove.node1.raft-net: of raft: id=7") || strings.Contains(got, "core") {
		t.Errorf("got %q, want only the line of raft", got)
	}
	if err := l.SetLevel("raft", ""); err != nil || written() != "" || l.Levels()["raft"] != "warn" {
		t.Errorf("got %v, %q and %v after the reset, want the level warn", err, written(), l.Levels())
	}
	if err := l.SetLevel("", "trace"); err != nil || strings.Count(written(), "\n") != 2 {
		t.Errorf("got %v and %q, want both lines", err, written())
	}
	if l.Configure(hclog.Error); written() != "" {
		t.Errorf("got %q after a reload, want nothing", written())
	}
	if err := l.SetLevel("rafts", "info"); err == nil || !strings.Contains(err.Error(), "autopilot, core,") {
		t.Errorf("got %v, want the names of the loggers", err)
	}
}

func TestAFollowerHasItsOwnLevel(t *testing.T) {
	var out strings.Builder
	l := newLog(t, &out, "error", "")
	lines, stop := follow(t, l, "trace", "")
	raft := l.Logger().Named("raft")
	raft.Trace("detail")
	if got := waiting(lines); !strings.Contains(got, "detail") || out.Len() > 0 || !raft.IsTrace() {
		t.Errorf("got %q at the follower and %q in the output, want the line only at the follower", got, out.String())
	}
	stop()
	if raft.Error("later"); len(lines) > 0 || raft.IsTrace() {
		t.Error("the follower still counts after its end")
	}
}

func TestASlowFollowerLosesLines(t *testing.T) {
	l := newLog(t, io.Discard, "", "")
	lines, _ := follow(t, l, "", "")
	for range maxWaitingLines + 9 {
		l.Logger().Info("line")
	}
	waiting(lines)
	l.Logger().Info("next")
	if got := waiting(lines); !strings.Contains(got, "lines=10\n") || !strings.Contains(got, "next") {
		t.Errorf("got %q, want the number of dropped lines and the next line", got)
	}
}

func TestRecentLinesAreBounded(t *testing.T) {
	l := newLog(t, io.Discard, "error", "")
	for range 300 {
		l.Logger().Info(strings.Repeat("x", 10_000))
	}
	l.Logger().Info("last")
	if got := string(l.Recent()); len(got) > maxRecentBytes || got[0] == 'x' || !strings.HasSuffix(got, "last\n") {
		t.Errorf("got %d bytes that start with %.20q, want whole lines up to the last one", len(got), got)
	}
}
