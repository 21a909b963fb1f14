package e2e

import (
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/poll"
)

// TestApprovalsGuide runs docs/approvals.md as the administrator of production, who has enabled userpass already.
// The requester waits in a second process, as in a terminal of her own.
func TestApprovalsGuide(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	c.SwitchToAdministrator()
	p := c.OpenPage("docs/approvals.md", "grove auth enable userpass\n", "",
		"https://hooks.example", "https://127.0.0.1:1")
	p.FollowUntil("In Ivy's terminal")
	terminal := p.StartScript(p.Example("In Ivy's terminal") + `echo "$approved" >approved; echo finished`)
	shows := func(text string) func() bool { return func() bool { return strings.Contains(terminal.String(), text) } }
	poll.Until(t, "Ivy waits", shows("Waiting for the approval"))
	p.RunChecked(p.Example("In Bob's terminal"))
	poll.Until(t, "Ivy has her token", shows("finished"))
	p.RunScript("approved=$(<approved)\n")
	p.Follow()
}
