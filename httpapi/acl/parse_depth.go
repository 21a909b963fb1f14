package acl

import (
	"fmt"
	"strings"

	"github.com/hashicorp/hcl/hcl/scanner"
	"github.com/hashicorp/hcl/hcl/token"
	jsonscanner "github.com/hashicorp/hcl/json/scanner"
	jsontoken "github.com/hashicorp/hcl/json/token"
)

// maxDepth is the maximum nesting depth of blocks and lists in a policy. The parser is recursive,
// and Go cannot recover from an exhausted stack: the process would end.
const maxDepth = 64

// checkDepth returns an error for text that is nested too deeply. It uses the scanner of the
// parser, so braces in strings and comments do not count.
func checkDepth(text string) error {
	next := hclSteps(text)
	if isJSON(text) {
		next = jsonSteps(text)
	}
	depth := 0
	for {
		step, more := next()
		if !more {
			return nil
		}
		if depth = max(depth+step, 0); depth > maxDepth {
			return fmt.Errorf("blocks and lists nest deeper than %d", maxDepth)
		}
	}
}

// hclSteps iterates over the tokens of text: 1 for an opening bracket, -1 for a closing one, else
// 0.
func hclSteps(text string) func() (int, bool) {
	// The parser normalizes line ends in the same way, so both read the same bytes.
	sc := scanner.New([]byte(strings.ReplaceAll(text, "\r\n", "\n")))
	sc.Error = func(token.Pos, string) {} // the parser reports the error
	return func() (int, bool) {
		switch sc.Scan().Type {
		case token.EOF:
			return 0, false
		case token.LBRACE, token.LBRACK:
			return 1, true
		case token.RBRACE, token.RBRACK:
			return -1, true
		}
		return 0, true
	}
}

func jsonSteps(text string) func() (int, bool) {
	sc := jsonscanner.New([]byte(text))
	sc.Error = func(jsontoken.Pos, string) {}
	return func() (int, bool) {
		switch sc.Scan().Type {
		case jsontoken.EOF:
			return 0, false
		case jsontoken.LBRACE, jsontoken.LBRACK:
			return 1, true
		case jsontoken.RBRACE, jsontoken.RBRACK:
			return -1, true
		}
		return 0, true
	}
}
