package config

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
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
	isBlock  bool
	items    []item
}

// parse reads JSON if the text starts with a brace, and otherwise HCL.
func parse(text string) (items []item, err error) {
	if strings.HasPrefix(strings.TrimSpace(text), "{") {
		if standard, err := hujson.Standardize([]byte(text)); err == nil { // Vault allows trailing commas
			text = string(standard)
		}
		object := map[string]any{}
		if err := textfile.DecodeJSONObject(text, &object); err != nil {
			return nil, err
		}
		return jsonItems("", object)[0].items, nil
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

func jsonItems(key string, value any) (items []item) {
	switch value := value.(type) {
	case nil:
		return nil
	case []any:
		for _, element := range value {
			items = append(items, jsonItems(key, element)...)
		}
		return items
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(value)) {
			items = append(items, jsonItems(name, value[name])...)
		}
		return []item{{key: key, isBlock: true, items: items}}
	}
	_, isNumber := value.(json.Number)
	return []item{{key: key, text: fmt.Sprint(value), isNumber: isNumber}}
}

func hclItems(key string, node ast.Node) (items []item) {
	switch node := node.(type) {
	case *ast.LiteralType:
		_, isNumber := node.Token.Value().(int64)
		return []item{{key: key, text: fmt.Sprint(node.Token.Value()), isNumber: isNumber}}
	case *ast.ListType:
		for _, element := range node.List {
			items = append(items, hclItems(key, element)...)
		}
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
