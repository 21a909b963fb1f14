package exposure

import "slices"

// names is the set of the secrets that the source has read, with their names before and after copies and
// moves. The names that such requests connect form a family.
type names struct {
	kinds      map[string]SecretKind
	below      map[string][]string // the names in each folder, at any depth
	links      map[string]string   // lead to the name that stands for a family
	incomplete bool
}

// maxCopies bounds the further names, which each copy of a folder can double.
const maxCopies = 1 << 18

func namesOf(events []*event) *names {
	n := &names{kinds: map[string]SecretKind{}, below: map[string][]string{}, links: map[string]string{}}
	for _, e := range events {
		if e.action == readSecret && e.bySource {
			n.add(e.path, e.kind)
		}
	}
	for _, e := range slices.Backward(events) {
		if e.to != "" {
			n.follow(e.to, e.path)
		}
	}
	for _, e := range events {
		if e.to != "" {
			n.follow(e.path, e.to)
		}
	}
	return n
}

func (n *names) add(name string, kind SecretKind) {
	if n.kinds[name] != "" {
		return
	}
	n.kinds[name] = kind
	for i := range len(name) {
		if isFolder(name[:i]) {
			n.below[name[:i]] = append(n.below[name[:i]], name)
		}
	}
}

func (n *names) follow(from, to string) {
	for _, name := range n.within(from) {
		if n.incomplete = len(n.links) >= maxCopies; n.incomplete {
			return
		}
		other := to + name[len(from):]
		n.add(other, n.kinds[name])
		if a, b := n.family(name), n.family(other); a != b {
			n.links[b] = a
		}
	}
}

func (n *names) family(name string) string {
	for n.links[name] != "" {
		name = n.links[name]
	}
	return name
}

// within returns the names that a path of a secret or a folder selects.
func (n *names) within(path string) []string {
	if n.kinds[path] != "" {
		return []string{path}
	}
	return n.below[path]
}

func (n *names) concerns(path string) bool { return n.kinds[path] != "" || n.below[path] != nil }
