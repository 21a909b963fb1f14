// Package dependents tells the pages that end or replace a certificate authority what depends on it.
//
// Contract: a user who may not search certificates gets a sentence without numbers, and no error.
package dependents

import (
	"net/url"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// Of describes the dependents of an authority, which ref names as the parameter dependents_of does. It
// returns "" if the mount has no such authority.
func Of(c *page.Context, mount, ref string) string {
	var found struct{ Dependents struct{ Summary string } }
	query := url.Values{"mount": {mount}, "dependents_of": {ref}, "limit": {"0"}}
	if err := c.Read(page.Path("sys/grove/certificates").Sudo(), query, &found); err != nil {
		return "All certificates that it has signed depend on it. They could not be counted. " + err.Error()
	}
	return found.Dependents.Summary
}
