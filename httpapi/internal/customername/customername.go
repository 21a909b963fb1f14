// Package customername validates the names of customers and derives the IDs of their budgets.
//
// Contract: a name is never rewritten, so policies, filters and the metadata of keys all see one
// spelling. Names that differ only in letter case or in compatible characters have the same ID, and
// the state refuses all but the first of them.
//
// # Decisions
//
// The ID is the digest of the folded name, so a restore recognizes a customer that was created
// again. A second spelling is refused, so that no two IDs share an invoice.
package customername

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/token"
)

// ID returns the ID of the customer's budget. Its errors do not quote the name, which may be a
// misplaced key. Only assigned characters are printable, and Unicode never changes their folding.
func ID(name string) (token.BudgetID, error) {
	switch {
	case name == "" || len(name) > budget.MaxCustomerName:
		return 0, fmt.Errorf("the name of a customer has 1 to %d bytes", budget.MaxCustomerName)
	case !utf8.ValidString(name) || strings.ContainsFunc(name, isInvisible):
		return 0, errors.New("the name of a customer has only printable characters and plain spaces")
	case strings.Join(strings.Fields(name), " ") != name:
		return 0, errors.New("the name of a customer has no space at its start or end, and no doubled space")
	case path.Clean("/"+name) != "/"+name:
		return 0, errors.New(`the name of a customer is part of a URL, so it has no empty segment and none that is "." or ".."`)
	case !norm.NFC.IsNormalString(name):
		return 0, errors.New("the name of a customer is in Unicode's form NFC: " +
			"write a letter and its accent as one character")
	}
	return budget.CustomerID(norm.NFKC.String(cases.Fold().String(norm.NFKC.String(name)))), nil
}

// isInvisible also covers the fillers and selectors that Unicode counts as printable.
func isInvisible(r rune) bool {
	const blankBraille = '\u2800'
	return !unicode.IsPrint(r) || r == blankBraille ||
		unicode.In(r, unicode.Other_Default_Ignorable_Code_Point, unicode.Variation_Selector)
}
