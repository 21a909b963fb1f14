package config

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/hashicorp/hcl/hcl/ast"
	"github.com/hashicorp/hcl/hcl/parser"

	"github.com/tokengrove/grove/cmd/grove/textfile"
	"github.com/tokengrove/grove/internal/configtext"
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

// parse reads JSON if the text starts with a brace, and otherwise HCL.
func parse(text string) (items []item, err error) {
	if configtext.IsJSON(text) {
		if text, err = configtext.StandardJSON(text); err != nil {
			return nil, err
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
