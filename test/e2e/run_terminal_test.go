package e2e

import (
	"io"
	"runtime"
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
)

const ctrlC, ctrlZ, ctrlBackslash = "\x03", "\x1a", "\x1c"

// terminalProgram reports signals, and answers the lines of the terminal.
const terminalProgram = `trap 'echo got WINCH' WINCH
case ${1:-} in
  stubborn)
    trap '' TSTP
    # grove run catches SIGTSTP, which is bit 19 of the mask, a moment after the start of its command.
    while [[ $RUN ]] && ! ((0x$(sed -n 's/^SigCgt:\s*//p' /proc/$PPID/status) >> 19 & 1)); do sleep 0.05; done ;;
  counting) trap 'echo got INT $((++n))' INT ;;
esac
echo ready
while :; do
  # A read that times out within a line returns the characters that it has consumed.
  rest=
  read -rt 0.2 rest </dev/tty || { (($? > 128)) || exit 1; begun+=$rest; continue; }
  line=$begun$rest begun=
  case $line in
    end) exit 7 ;;
    resize) stty cols 99 </dev/tty ;;
    suspend) kill -STOP $$ ;;
    crash) stty -echo </dev/tty; kill -KILL $$ ;;
    *) echo "read $line" ;;
  esac
done
`

// TestRunOnTerminal types the same dialogues into an interactive shell with and without grove run.
func TestRunOnTerminal(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("NO UTIL-LINUX: GROVE RUN IS NOT TESTED ON A TERMINAL")
	}
	e2etest.NeedPrograms(t, "script", "timeout")
	c := start(t, 1)
	p := c.NewPage()
	p.WriteFile("program", terminalProgram)
	const plain, grouped = "$RUN bash program\n", "$RUN timeout 600 bash program\n"
	// Each dialogue alternates between keys and the output to wait for. The prompt shows the exit code.
	// Bash can lose an interrupt while its trap runs, so a line is read between two of them.
	dialogues := map[string][]string{
		"read":                 {plain, "ready", "a\n", "read a", "end\n", "<7>"},
		"read in a group":      {grouped, "ready", "a\n", "read a", "end\n", "<7>"},
		"interrupt":            {plain, "ready", ctrlC, "<130>"},
		"interrupt a group":    {grouped, "ready", ctrlC, "<130>"},
		"interrupt once":       {"$RUN bash program counting\n", "ready", ctrlC, "INT 1", "a\n", "read a", ctrlC, "INT 2", "end\n", "<7>"},
		"interrupt a script":   {"bash -c '$RUN bash program; exit 3'\n", "ready", ctrlC, "<130>"},
		"quit a group":         {"$RUN timeout 600 sh -c 'echo re\"\"ady; exec cat'\n", "ready", ctrlBackslash, "<131>"},
		"resize a group":       {grouped, "ready", "resize\n", "got WINCH", "end\n", "<7>"},
		"suspend":              {plain, "ready", ctrlZ, "<148>", "fg\n", "program", "a\n", "read a", "end\n", "<7>"},
		"suspend a group":      {grouped, "ready", ctrlZ, "<148>", "fg\n", "program", "a\n", "read a", "end\n", "<7>"},
		"suspend a script":     {"bash -c '$RUN bash program; exit 3'\n", "ready", ctrlZ, "<148>", "fg\n", "exit 3", "end\n", "<3>"},
		"suspend itself":       {plain, "ready", "suspend\n", "Stopped", "fg\n", "program", "end\n", "<7>"},
		"ignore Ctrl-Z":        {"$RUN bash program stubborn\n", "ready", ctrlZ, "^Z", "a\n", "read a", "end\n", "<7>"},
		"read in background":   {"set -b; $RUN head -n1 &\n", "Stopped", "fg; echo ended $?\n", "head -n1", "a\n", "ended 0"},
		"crash":                {plain, "ready", "crash\n", "<137>", "stty -a\n", " echo "},
		"pipeline":             {"$RUN timeout 600 bash program | cat\n", "ready", "a\n", "read a", ctrlZ, "<148>", "fg\n", "cat", "b\n", "read b", "end\n", "<0>"},
		"pipeline with pager":  {"$RUN timeout 600 sh -c 'echo; sleep 600' | { read; bash program; }\n", "ready", "a\n", "read a", ctrlC, "<130>"},
		"interrupt a pipeline": {"$RUN timeout 600 bash program | { cat; sleep 600; }\n", "ready", "a\n", "read a", ctrlC, "<130>"},
		"interactive shell": {
			"PS1='inner$?> ' $RUN bash --norc\n", "inner0>", "bash program\n", "ready", ctrlZ, "inner148>",
			"fg\n", "program", "a\n", "read a", ctrlC, "inner130>", "exit 5\n", "<5>",
		},
	}
	for name, dialogue := range dialogues {
		for _, run := range []string{"", "grove run --"} {
			t.Run(name+"/"+run, func(t *testing.T) {
				c := &cluster{Driver: &e2etest.Driver{Cluster: c.Cluster, T: t}}
				j := c.startJob(p, "RUN='"+run+`' TERM=dumb exec script -qec `+
					`"PS1='<\$?>' exec env --default-signal bash --norc" /dev/null`)
				defer j.Process.Kill()
				seen := 0
				for i, text := range append([]string{"", "<0>"}, dialogue...) {
					if i%2 == 0 {
						io.WriteString(j.stdin, text)
						continue
					}
					c.Await("the terminal shows "+text, func() bool { return strings.Contains(j.output.String()[seen:], text) })
					seen += strings.Index(j.output.String()[seen:], text) + len(text)
				}
			})
		}
	}
	c.wantOnlyRootToken()
}
