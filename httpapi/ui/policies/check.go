package policies

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/ui/form"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// maxCheckedText bounds the work of a check, which any user can request.
const maxCheckedText = 128 << 10

// maxCheckWait is how long a check waits for other checks.
const maxCheckWait = 5 * time.Second

// check answers the editor's script with the problems of a text.
func (p *editorPages) check(c *page.Context) error {
	problems, err := p.diagnosePosted(c)
	if err != nil {
		return err
	}
	return c.JSON(problems)
}

// diagnosePosted verifies the session first, so that unauthenticated clients cannot run the parser.
func (p *editorPages) diagnosePosted(c *page.Context) ([]acl.Diagnostic, error) {
	if err := c.Read(page.Path("auth/token/lookup-self"), nil, nil); err != nil {
		return nil, err
	}
	text := postedText(c)
	if len(text) > maxCheckedText {
		return nil, page.Errorf(http.StatusBadRequest, "A text of more than %d KiB is checked when it is saved.",
			maxCheckedText>>10)
	}
	return p.diagnoseInTurn(c, text)
}

// diagnoseInTurn runs one check at a time, so that checks occupy at most one processor.
func (p *editorPages) diagnoseInTurn(c *page.Context, text string) ([]acl.Diagnostic, error) {
	ctx, cancel := context.WithTimeout(c.Request.Context(), maxCheckWait)
	defer cancel()
	select {
	case p.checking <- struct{}{}:
		defer func() { <-p.checking }()
		return diagnose(c, text), nil
	case <-ctx.Done():
		return nil, page.Errorf(http.StatusTooManyRequests, "This node is busy with other checks.")
	}
}

// diagnose adds warnings about invisible characters, which can make a rule look like another.
func diagnose(c *page.Context, text string) []acl.Diagnostic {
	const maxProblems = 100
	var checked struct{ Problems []acl.Diagnostic }
	if c.Write(page.Path("sys/grove/policy-check"), map[string]string{"policy": text}, &checked) != nil {
		checked.Problems = acl.Diagnose(nil, text) // all that needs no knowledge of the mounts
	}
	problems := append([]acl.Diagnostic{}, checked.Problems...)
	for i, line := range strings.Split(lineEnds.Replace(text), "\n") {
		runes := []rune(line)
		if at := slices.IndexFunc(runes, form.IsInvisible); at >= 0 && len(problems) < maxProblems {
			message := fmt.Sprintf("invisible character %U", runes[at])
			problems = append(problems, acl.Diagnostic{
				Line: i + 1, Column: at + 1, Length: 1, Message: message, Warning: true,
			})
		}
	}
	for i := range problems {
		problems[i].Message = page.Plain(problems[i].Message)
	}
	return problems
}
