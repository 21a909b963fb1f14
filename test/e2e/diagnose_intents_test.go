package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/plugintest"
)

func TestDiagnoseFindsUnansweredRequests(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := plugintest.Install(t, dir)
	o := newOperator(start(t, 1, pluginDirectoryOption(dir)))
	o.run(fmt.Sprintf("grove plugin register -sha256=%s secret %s; grove secrets enable -path=p %[2]s", b.SHA256, b.Command))
	o.shell.RunChecked("grove read p/fault fault=crash # refused: the outcome of the request is unknown\n")

	f := o.awaitFinding("has left requests unanswered")
	o.run(strings.Join(f.Commands, "\n"))
	o.awaitEnd("has left requests unanswered")
}
