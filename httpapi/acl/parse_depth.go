package acl

import (
	"fmt"
	"strings"

	"github.com/hashicorp/hcl/hcl/ast"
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
		depth = max(depth+step, 0)
		if depth > maxDepth {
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

// maxDecodeCost bounds the work of Diagnose. An ordinary policy costs a few times its length.
const maxDecodeCost = 8 * MaxText

// decodeCost estimates the bytes that decoding a node reads or copies; prefix is the length of the
// keys above it. The cost can be quadratic in the length of the text, because the HCL library
// repeats a key for everything below it.
func decodeCost(node ast.Node, prefix int64) int64 {
	cost := prefix
	switch n := node.(type) {
	case *ast.ListType:
		for _, element := range n.List {
			cost += decodeCost(element, prefix)
		}
	case *ast.ObjectType:
		// The decoder may search a block once for each of its items.
		items := int64(len(n.List.Items))
		cost = items*items + decodeCost(n.List, prefix)
	case *ast.ObjectList:
		for _, item := range n.Items {
			name := prefix
			for _, key := range item.Keys {
				cost += name
				name += int64(len(key.Token.Text))
			}
			cost += decodeCost(item.Val, name)
		}
	}
	return cost
}
