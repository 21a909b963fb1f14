package config

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/hashicorp/hcl/hcl/ast"
	"github.com/hashicorp/hcl/hcl/parser"
	"github.com/tailscale/hujson"

	"github.com/tokengrove/grove/cmd/grove/textfile"
)

// item is an option or a block, in one form for all spellings of HCL and JSON. A list is a repeated
// item, and the block `a "b" {}` is a block a that holds a block b.
type item struct {
	key      string
	text     string
	isNumber bool
	isOctal  bool // a number that was written with a leading zero; text is decimal
	inList   bool
	isBlock  bool
	items    []item
}

// parse reads a file with any line ends. The parsers do not end a comment at a lone CR, but allow one
// inside of quotes.
func parse(text string) ([]item, error) {
	items, err := parseSyntax(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text))
	if err != nil && strings.Contains(text, "\r") && strings.Contains(strings.TrimSpace(text), "\n") {
		if items, err := parseSyntax(text); err == nil {
			return items, nil
		}
	}
	return items, err
}

// parseSyntax reads JSON if the text starts with a brace, and otherwise HCL.
func parseSyntax(text string) (items []item, err error) {
	if strings.HasPrefix(strings.TrimSpace(text), "{") {
		if standard, err := hujson.Standardize([]byte(text)); err == nil { // Vault allows trailing commas
			text = string(standard)
		}
		object := map[string]any{}
		if err := textfile.DecodeJSONObject(text, &object); err != nil {
			return nil, err
		}
		d := json.NewDecoder(strings.NewReader(text)) // the map has lost repeated keys
		d.UseNumber()
		return jsonItems("", d)[0].items, nil
	}
	defer func() { // the parser panics on some texts
		if r := recover(); r != nil {
			err = fmt.Errorf("not a configuration: %v", r)
		}
	}()
	file, err := parser.ParseDontErrorOnDuplicateKeys([]byte(text))
	if err != nil {
		return nil, err
	}
	return hclItems("", file.Node), nil
}

// jsonItems reads the next value of a valid text.
func jsonItems(key string, d *json.Decoder) (items []item) {
	value, _ := d.Token()
	switch value {
	case nil:
		return nil
	case json.Delim('['):
		for d.More() {
			items = append(items, jsonItems(key, d)...)
		}
		_, _ = d.Token()
		return asList(items)
	case json.Delim('{'):
		for d.More() {
			name, _ := d.Token()
			items = append(items, jsonItems(fmt.Sprint(name), d)...)
		}
		_, _ = d.Token()
		return []item{{key: key, isBlock: true, items: items}}
	}
	_, isNumber := value.(json.Number)
	return []item{{key: key, text: fmt.Sprint(value), isNumber: isNumber}}
}

func asList(items []item) []item {
	for i := range items {
		items[i].inList = true
	}
	return items
}

func hclItems(key string, node ast.Node) (items []item) {
	switch node := node.(type) {
	case *ast.LiteralType:
		_, isNumber := node.Token.Value().(int64)
		return []item{{
			key: key, text: fmt.Sprint(node.Token.Value()),
			isNumber: isNumber, isOctal: isNumber && strings.HasPrefix(node.Token.Text, "0"),
		}}
	case *ast.ListType:
		for _, element := range node.List {
			items = append(items, hclItems(key, element)...)
		}
		return asList(items)
	case *ast.ObjectType:
		return []item{{key: key, isBlock: true, items: hclItems("", node.List)}}
	case *ast.ObjectList:
		for _, member := range node.Items {
			items = append(items, labeledItems(member.Keys, member.Val)...)
		}
	}
	return items
}

func labeledItems(keys []*ast.ObjectKey, value ast.Node) []item {
	key := fmt.Sprint(keys[0].Token.Value())
	if len(keys) == 1 {
		return hclItems(key, value)
	}
	return []item{{key: key, isBlock: true, items: labeledItems(keys[1:], value)}}
}
