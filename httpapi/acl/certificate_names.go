package acl

import (
	"regexp"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"github.com/tokengrove/grove/httpapi/field"
)

// foldedNames returns the names requested for a certificate in the normalized form in which a
// lenient verifier reads them. Only denied_parameters are compared with this form. A strict
// verifier distinguishes the spellings of a name, so allowing one spelling must not allow the
// others.
func (f *parameter) foldedNames() (values []field.Value) {
	var fold func(string) string
	switch f.name {
	case "common_name", "alt_names", "serial_number", "user_ids", "other_sans":
		fold = foldSubjectText
	case "uri_sans":
		fold = func(uri string) string { return uriUser.ReplaceAllString(uri, "$1") }
	default:
		return nil
	}
	for _, v := range f.values {
		var folded field.Value
		for _, e := range v.Elements {
			if decoded := f.decode(fold(e.Text)); decoded != nil {
				folded.Elements = append(folded.Elements, decoded.Elements...)
			}
		}
		values = append(values, folded)
	}
	return values
}

var uriUser = regexp.MustCompile(`^([^/?#]*//)[^/?#]*@`)

// foldSubjectText drops invisible characters, and unifies spaces and compatibility forms, like RFC 4518.
func foldSubjectText(text string) string {
	visible := strings.Map(func(r rune) rune {
		if unicode.In(r, unicode.Cf, unicode.Variation_Selector, unicode.Other_Default_Ignorable_Code_Point) {
			return -1
		}
		return r
	}, text)
	dotted := strings.ReplaceAll(norm.NFKC.String(visible), "\u3002", ".") // as IDNA reads that full stop
	return strings.Join(strings.Fields(dotted), " ")
}
