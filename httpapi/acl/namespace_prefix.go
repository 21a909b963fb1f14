package acl

import "strings"

// Below returns the ACL for requests to a namespace below that of its policies. prefix is the path from the
// one to the other, such as "dev/". The rules then see each path behind that prefix.
func (a *ACL) Below(prefix string) *ACL {
	if prefix == "" {
		return a
	}
	below := *a
	below.prefix = prefix
	return &below
}

// ruled returns a path as the rules see it. Each exported method applies it once, and the ACLs of ceilings have
// no prefix.
func (a *ACL) ruled(path string) string {
	if a.prefix == "" {
		return path
	}
	return a.prefix + strings.TrimLeft(path, "/")
}
