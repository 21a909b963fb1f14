package acl

import "strings"

// Below returns the ACL for requests to a namespace below the namespace of its policies. prefix is
// the path from the upper namespace to the lower one, such as "dev/". The rules are then matched
// against prefix followed by the path of the request.
func (a *ACL) Below(prefix string) *ACL {
	if prefix == "" {
		return a
	}
	below := *a
	below.prefix = prefix
	below.namespaceEnd = len(prefix)
	return &below
}

// ruled returns path as the rules see it, that is, with the prefix of Below. Each exported method
// calls it once. The ACLs of ceilings have no prefix, so a path never gets it twice.
func (a *ACL) ruled(path string) string {
	if a.prefix == "" {
		return path
	}
	return a.prefix + strings.TrimLeft(path, "/")
}
