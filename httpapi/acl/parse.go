package acl

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/hashicorp/hcl"
	"github.com/hashicorp/hcl/hcl/ast"
	"github.com/hashicorp/hcl/hcl/parser"
	"github.com/hashicorp/hcl/hcl/printer"
	jsonscanner "github.com/hashicorp/hcl/json/scanner"
	jsontoken "github.com/hashicorp/hcl/json/token"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/internal/configtext"
)

// MaxText is the maximum size of a policy's text in bytes.
const MaxText = 1 << 20

var topLevelKeys = []string{"name", "path"}

// Parse parses the text of a stored policy, in which a lone CR ends no line. ParseDraft parses a new text.
// Errors have Vault's wording, without its prefix "failed to parse policy: ".
func Parse(name, text string) (p policy.Policy, err error) {
	// The HCL 1 parser panics on some invalid texts. Such a panic becomes an error.
	defer func() {
		if r := recover(); r != nil {
			p, err = policy.Policy{}, fmt.Errorf("not a policy: %v", r)
		}
	}()
	list, err := parseObjects(text)
	if err != nil {
		return policy.Policy{}, err
	}
	if err := checkKeys(list, topLevelKeys...); err != nil {
		return policy.Policy{}, err
	}
	var head struct {
		Name string `hcl:"name"` // has no effect, but must be a string
	}
	if err := hcl.DecodeObject(&head, list); err != nil {
		return policy.Policy{}, err
	}
	rules, err := parseRules(list)
	if err != nil {
		return policy.Policy{}, err
	}
	return policy.Policy{Name: name, Text: text, Rules: rules}, nil
}

// Paths returns the paths of all stanzas as they are written, even if Parse refuses their content.
func Paths(text string) (paths []string, err error) {
	defer func() {
		if r := recover(); r != nil { // as in Parse
			paths, err = nil, fmt.Errorf("not a policy: %v", r)
		}
	}()
	list, err := parseObjects(text)
	if err != nil {
		return nil, err
	}
	for _, item := range list.Filter("path").Items {
		paths = append(paths, pathOf(item))
	}
	return paths, nil
}

// maxPathBytes is more than a log entry can hold. In JSON, many rules can share the text of one
// path, so MaxText does not bound their encoded size.
const maxPathBytes = 64 << 20

func parseRules(list *ast.ObjectList) (rules []policy.Rule, err error) {
	pathBytes := 0
	for _, item := range list.Filter("path").Items {
		r, err := parseRule(pathOf(item), item.Val)
		if err != nil {
			return nil, err
		}
		pathBytes += len(r.Path)
		if pathBytes > maxPathBytes {
			return nil, fmt.Errorf("the paths of all rules have more than %d bytes", maxPathBytes)
		}
		rules = append(rules, r)
	}
	return rules, nil
}

// parseObjects parses text as HCL or JSON.
func parseObjects(text string) (*ast.ObjectList, error) {
	switch {
	case len(text) > MaxText:
		return nil, fmt.Errorf("the text has %d bytes, at most %d are allowed", len(text), MaxText)
	case !utf8.ValidString(text):
		return nil, errors.New("the text is not valid UTF-8")
	}
	if err := checkDepth(text); err != nil {
		return nil, err
	}
	f, err := hcl.Parse(markFlags(text))
	if err != nil {
		if configtext.IsJSON(text) && !isJSON(text) {
			return nil, errors.New("a policy in JSON cannot have a comment: remove it")
		}
		return nil, err
	}
	list, ok := f.Node.(*ast.ObjectList)
	if !ok {
		return nil, errors.New("does not contain a root object")
	}
	return list, nil
}

// pathOf returns the path of a stanza. A stanza without a path gets the path "path", as in Vault.
func pathOf(item *ast.ObjectItem) string {
	if len(item.Keys) == 0 {
		return "path"
	}
	path, _ := item.Keys[0].Token.Value().(string)
	return path
}

// maxReportedKeys is the maximum number of unknown keys in one error.
const maxReportedKeys = 100

// checkKeys returns an error if node has keys that are not allowed.
func checkKeys(node ast.Node, allowed ...string) error {
	var list *ast.ObjectList
	switch n := node.(type) {
	case *ast.ObjectList:
		list = n
	case *ast.ObjectType:
		list = n.List
	default:
		return fmt.Errorf("cannot check HCL keys of type %T", n)
	}
	var wrong multiError
	for _, item := range list.Items {
		if len(item.Keys) == 0 {
			continue
		}
		if len(wrong) == maxReportedKeys {
			break
		}
		key, _ := item.Keys[0].Token.Value().(string)
		if !slices.Contains(allowed, key) {
			wrong = append(wrong, fmt.Sprintf("invalid key %q on line %d", shorten(key), item.Assign.Line))
		}
	}
	if wrong != nil {
		return wrong
	}
	return nil
}

// multiError holds several errors and formats them as Vault does.
type multiError []string

func (p multiError) Error() string {
	var b strings.Builder
	if len(p) == 1 {
		b.WriteString("1 error occurred:")
	} else {
		fmt.Fprintf(&b, "%d errors occurred:", len(p))
	}
	for _, s := range p {
		b.WriteString("\n\t* " + s)
	}
	b.WriteString("\n\n")
	return b.String()
}

// shorten truncates a path or key for a message. Many messages can quote the same one.
func shorten(name string) string {
	const maxBytes = 256
	if len(name) <= maxBytes {
		return name
	}
	return strings.ToValidUTF8(name[:maxBytes], "") + "…"
}

// withPath adds the path of a stanza to err, or to each error of a multiError.
func withPath(path string, err error) error {
	path = shorten(path)
	var many multiError
	if !errors.As(err, &many) {
		return fmt.Errorf("path %q: %w", path, err)
	}
	for i := range many {
		many[i] = fmt.Sprintf("path %q: %s", path, many[i])
	}
	return many
}

// Format returns the text of a policy in canonical form, as `policy fmt` prints it. It returns an
// error for invalid text and for policies in JSON.
func Format(text string) (out string, err error) {
	defer func() {
		if r := recover(); r != nil {
			out, err = "", fmt.Errorf("not a policy: %v", r)
		}
	}()
	p, err := parseMended("", text)
	if err != nil {
		return "", fmt.Errorf("failed to parse policy: %w", err)
	}
	b, err := printer.Format([]byte(p.Text))
	if err != nil {
		return "", fmt.Errorf("failed to format policy: %w", err)
	}
	return string(b), nil
}

// ExplainParseError adds the likely cause to an error of the HCL library.
func ExplainParseError(text string, err error) error {
	at, ok := errors.AsType[*parser.PosError](err)
	if ok && strings.HasPrefix(at.Err.Error(), "unknown slice type") {
		at.Err = errors.New(`this has to be a list, such as ["a", "b"]`)
		return err
	}
	return configtext.Explain(text, err)
}

// flagMark starts a string that stands for true or false.
const flagMark = "\uFFFFflag:"

// markFlags replaces booleans in the lists of a JSON policy by marked strings. The HCL parser drops
// such booleans: a parameter restricted to false would accept any value.
func markFlags(text string) string {
	if !isJSON(text) {
		return text
	}
	sc := jsonscanner.New([]byte(text))
	sc.Error = func(jsontoken.Pos, string) {} // the parser reports the error
	var out strings.Builder
	var open []jsontoken.Type
	done := 0
	for t := sc.Scan(); t.Type != jsontoken.EOF; t = sc.Scan() {
		switch t.Type {
		case jsontoken.LBRACE, jsontoken.LBRACK:
			open = append(open, t.Type)
		case jsontoken.RBRACE, jsontoken.RBRACK:
			open = open[:max(0, len(open)-1)]
		case jsontoken.BOOL:
			if len(open) > 0 && open[len(open)-1] == jsontoken.LBRACK {
				out.WriteString(text[done:t.Pos.Offset] + `"` + flagMark + t.Text + `"`)
				done = t.Pos.Offset + len(t.Text)
			}
		}
	}
	return out.String() + text[done:]
}

// restoreFlags turns the strings of markFlags back into booleans.
func restoreFlags(v any) any {
	switch v := v.(type) {
	case string:
		if flag, ok := strings.CutPrefix(v, flagMark); ok {
			return flag == "true"
		}
	case []any:
		for i := range v {
			v[i] = restoreFlags(v[i])
		}
	}
	return v
}
