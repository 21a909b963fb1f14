package derived

import "reflect"

// The indexes of the fields of a node in package ordered.
const (
	nodeKey    = 0
	nodeValue  = 1
	nodeWeight = 2
	nodeLeft   = 3
	nodeRight  = 4
)

// captureTree keeps only the root of an ordered.Tree, which is immutable. Its matcher reads the entries.
// It ignores the shapes of the trees, which depend on the order of the writes.
func (c *capturer) captureTree(tree reflect.Value) matcher {
	root := tree.Field(0).Elem()
	return func(fresh reflect.Value) []string {
		values := capturer{areas: c.areas, fields: c.fields, unlocked: true}
		var got, want cursor
		got.descend(root)
		want.descend(fresh.Field(0).Elem())
		for len(got) > 0 || len(want) > 0 {
			switch {
			case len(want) == 0 || (len(got) > 0 && got.key() < want.key()):
				return below(got.key(), compareNumbers("exists:", true, false))
			case len(got) == 0 || got.key() != want.key():
				return below(want.key(), compareNumbers("exists:", false, true))
			}
			key, a, b := got.key(), got.pop(), want.pop()
			differences := values.capture(a.Field(nodeValue), "")(b.Field(nodeValue))
			if differences == nil {
				differences = compareNumbers("has the weight", a.Field(nodeWeight).Int(), b.Field(nodeWeight).Int())
			}
			if differences != nil {
				return below(key, differences)
			}
		}
		return nil
	}
}

// cursor walks a tree in the order of its keys. Its last element is the current node.
type cursor []reflect.Value

func (c *cursor) descend(node reflect.Value) {
	for ; node.IsValid(); node = node.Field(nodeLeft).Elem() {
		*c = append(*c, node)
	}
}

func (c *cursor) key() string { return (*c)[len(*c)-1].Field(nodeKey).String() }

func (c *cursor) pop() reflect.Value {
	node := (*c)[len(*c)-1]
	*c = (*c)[:len(*c)-1]
	c.descend(node.Field(nodeRight).Elem())
	return node
}
