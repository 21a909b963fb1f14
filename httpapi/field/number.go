package field

import (
	"math/big"
	"strings"

	"github.com/tokengrove/grove/internal/lazyregexp"
)

// decimal matches a number with an optional fraction and exponent. Its bounds keep the arithmetic
// cheap.
var decimal = lazyregexp.New(`^[-+]?[0-9]{1,40}(\.[0-9]{1,40})?([eE][-+]?[0-9]{1,3})?$`)

// PlainInteger rewrites a whole number that has a fraction or an exponent, such as 10.0 or 1e3, in
// plain digits. Many JSON encoders write numbers that way. It is exact, and returns any other text
// unchanged.
func PlainInteger(s string) string {
	if !strings.ContainsAny(s, ".eE") || !decimal.MatchString(s) {
		return s
	}
	if r, ok := new(big.Rat).SetString(s); ok && r.IsInt() {
		return r.Num().String()
	}
	return s
}
