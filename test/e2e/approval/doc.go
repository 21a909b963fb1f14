// Package approval has the end-to-end tests of P30, each on three processes: an approval needs a second
// person and yields one token, and the leases of that token end with it.
//
// The refusals that need no cluster are tested in httpapi/internal/approvalapi. By default, a test only logs
// how long a database user has outlasted its token. On an idle machine, -approval.timed bounds that time.
package approval
