package keyimport

import (
	"errors"
	"strings"

	"github.com/tokengrove/grove/internal/lazyregexp"
	"github.com/tokengrove/grove/internal/spreadsheet"
)

var (
	// textFormula matches ="TEXT", with which exports keep a spreadsheet from converting a cell.
	textFormula = lazyregexp.New(`^=\s*"((?:[^"]|"")*)"$`)
	// otherGuard matches what a spreadsheet does not show as it is, although a key could start with it.
	otherGuard = lazyregexp.New(`^'|^=.*["'(]`)

	errGuardedKey = errors.New("the key starts with an apostrophe or is a formula, as in a file for spreadsheets: " +
		"remove that, or use JSON lines if it is a part of the key")
)

// unguard returns the text that a spreadsheet shows for a cell.
func unguard(f field, cell string) (string, error) {
	cell = trim(cell)
	switch match := textFormula.FindStringSubmatch(cell); {
	case match != nil:
		return strings.ReplaceAll(match[1], `""`, `"`), nil
	case f == fieldKey && otherGuard.MatchString(cell):
		return "", errGuardedKey
	case strings.HasPrefix(cell, "'") && spreadsheet.Text(cell[1:]) == cell:
		return cell[1:], nil
	}
	return cell, nil
}
