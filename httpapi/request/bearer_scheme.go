package request

import "strings"

// BearerToken returns the token in the value of an Authorization header, and false for any other
// scheme. The name of a scheme is case-insensitive (RFC 9110, 11.1).
func BearerToken(authorization string) (string, bool) {
	scheme, value, found := strings.Cut(authorization, " ")
	if !found || !strings.EqualFold(scheme, "Bearer") {
		return "", false
	}
	return strings.TrimSpace(value), true
}
