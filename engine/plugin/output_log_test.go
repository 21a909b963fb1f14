package plugin

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
)

func TestOutputKeepsLevelsAndIsBounded(t *testing.T) {
	var logged strings.Builder
	o, now := newOutputLog(hclog.New(&hclog.LoggerOptions{Output: &logged, DisableTime: true})), time.Now()
	o.now = func() time.Time { return now }
	long := strings.Repeat("x", 1<<20)
	fmt.Fprint(o, `{"@level":"error","@mess`)
	fmt.Fprint(o, `age":"failed","user":"ann"}`, "\r\n\n", `{"@level":"debug","@message":"hidden"}`, "\n")
	fmt.Fprint(o, `{"@level":"trace","@message":"hidden `, long, "\"}\n2027-01-01T00:00:00.000Z [DEBUG] hidden\npanic: boom")
	o.flush()
	want := "[ERROR] plugin output: text=failed plugin.user=ann\n[WARN]  plugin output: text=\"panic: boom\"\n"
	if logged.String() != want {
		t.Fatalf("got %.300q, want %q", logged.String(), want)
	}
	fmt.Fprint(o, long, "\n", strings.Repeat("flood\n", 1000))
	now = now.Add(time.Second)
	fmt.Fprintln(o, "later")
	got := logged.String()
	if lines := strings.Count(got, "\n"); lines != burstOfLines+1 || len(got) > 16<<10 || !strings.HasSuffix(got, "later dropped_lines=803\n") {
		t.Errorf("got %d lines and %d bytes ending in %q, want %d short lines and the count of the others",
			lines, len(got), got[len(got)-50:], burstOfLines+1)
	}
}
