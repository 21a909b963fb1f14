package render

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"text/template"
	"text/template/parse"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
)

// For a missing key, package text/template prints "<no value>", which an application would take for its
// password. The option missingkey=error also fails an "if" on such a key, and a search of the output
// misses encoded text and refuses a secret that has this text. So the agent checks each printed value.

// The functions that guardedText appends to the actions that print. blankName is for a template that lists
// all fields of a secret, as the injector's default does. It has asked for no key, and some engines always
// answer with a null field.
const guardName, blankName = "requireValue", "blankIfNull"

var errNoValue = errors.New("the key is missing or null: write it into the secret, or give a default with or, if or with")

// valueGuards returns the functions guardName and blankName, and replacements for the functions that turn a missing
// value into a placeholder.
func valueGuards() map[string]any {
	guarded := func(print func(...any) string) func(...any) (string, error) {
		return func(values ...any) (string, error) {
			if err := checkValues(values...); err != nil {
				return "", err
			}
			return print(values...), nil
		}
	}
	return map[string]any{
		guardName: func(_ string, value any) (any, error) { return value, checkValues(value) },
		blankName: func(_ string, value any) any {
			if value == nil {
				return ""
			}
			return value
		},
		"printf": func(format string, values ...any) (string, error) {
			if format == "%T" { // templates compare the result to find the type of a value
				return fmt.Sprintf(format, values...), nil
			}
			return fmt.Sprintf(format, values...), checkValues(values...)
		},
		"print": guarded(fmt.Sprint), "println": guarded(fmt.Sprintln), "sprig_toString": guarded(fmt.Sprint),
		"html": guarded(template.HTMLEscaper), "js": guarded(template.JSEscaper),
		"urlquery": guarded(template.URLQueryEscaper),
	}
}

func checkValues(values ...any) error {
	if slices.Contains(values, nil) {
		return errNoValue
	}
	return nil
}

// guardedText returns the text of a template, in which each action that prints ends with a call of
// its guard. The argument of that call names the action in an error. All lines keep their numbers.
func guardedText(t *config.Template) (string, error) {
	text := t.Contents
	if t.Source != "" {
		content, err := readSource(t.Source)
		if err != nil {
			return "", fmt.Errorf("failed to read template: %w", err)
		}
		text = string(content)
	}
	parser, trees := &parse.Tree{Mode: parse.SkipFuncCheck}, map[string]*parse.Tree{}
	if _, err := parser.Parse(text, t.LeftDelimiter, t.RightDelimiter, trees); err != nil {
		return "", fmt.Errorf("%w: parse: %w", errSyntax, err)
	}
	var actions []printingAction
	for _, tree := range trees { // order: sorted below
		actions = append(actions, printingActions(tree.Root, "")...)
	}
	slices.SortFunc(actions, func(a, b printingAction) int { return cmp.Compare(a.Pos, b.Pos) })
	var guarded strings.Builder
	copied := 0
	for _, action := range actions {
		end := endOfPipeline(text, int(action.Pos), cmp.Or(t.RightDelimiter, "}}"))
		fmt.Fprintf(&guarded, "%s | %s %q ", text[copied:end], action.guard, action.Pipe)
		copied = end
	}
	return guarded.String() + text[copied:], nil
}

// printingAction is an action that assigns no variable, with the function that checks its value.
type printingAction struct {
	*parse.ActionNode
	guard string
}

// printingActions returns the actions in and below list, which may be nil. listed is the variable for the
// values of the enclosing "range $key, $value", or "".
func printingActions(list *parse.ListNode, listed string) (actions []printingAction) {
	if list == nil {
		return nil
	}
	for _, node := range list.Nodes {
		var branch parse.BranchNode
		inner := listed
		switch node := node.(type) {
		case *parse.ActionNode:
			if node.Pipe.String() == listed {
				actions = append(actions, printingAction{node, blankName})
			} else if len(node.Pipe.Decl) == 0 {
				actions = append(actions, printingAction{node, guardName})
			}
		case *parse.IfNode:
			branch = node.BranchNode
		case *parse.WithNode:
			branch = node.BranchNode
		case *parse.RangeNode:
			branch = node.BranchNode
			if variables := node.Pipe.Decl; len(variables) == 2 {
				inner = variables[1].String()
			}
		}
		actions = append(actions, printingActions(branch.List, inner)...)
		actions = append(actions, printingActions(branch.ElseList, listed)...)
	}
	return actions
}

// endOfPipeline returns the position after the last operand of the valid action that starts at start.
func endOfPipeline(text string, start int, delimiter string) int {
	end := start
	for at := start; at < len(text); at++ {
		rest := text[at:]
		if strings.HasPrefix(rest, delimiter) || strings.HasPrefix(rest, "-"+delimiter) {
			break
		}
		if quoted, err := strconv.QuotedPrefix(rest); err == nil {
			at += len(quoted) - 1
		}
		if !strings.ContainsRune(" \t\r\n|", rune(text[at])) { // a pipeline may end with a bar
			end = at + 1
		}
	}
	return end
}
