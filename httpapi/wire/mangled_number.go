package wire

import "regexp"

// mangledNumber matches scientific notation, and a long number whose digits after the fifteenth are 0.
var mangledNumber = regexp.MustCompile(`^-?(\d([.,]\d+)?[Ee]\+\d+|\d{15}0{3,})$`)

// IsMangledNumber reports whether a text looks like a long number that a spreadsheet has rounded.
func IsMangledNumber(text string) bool {
	return text != "" && text[0] <= '9' && mangledNumber.MatchString(text)
}
