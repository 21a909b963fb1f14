// Package totptest is an authenticator app for tests.
package totptest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/pquerna/otp"
	"github.com/pquerna/otp/totp"
)

// App has scanned one otpauth URL.
type App struct {
	t   testing.TB
	key *otp.Key
}

// Scan reads an otpauth URL.
func Scan(t testing.TB, url string) App {
	t.Helper()
	key, err := otp.NewKeyFromURL(url)
	if err != nil || key.Secret() == "" {
		t.Fatalf("got the URL %q (%v), want one with a TOTP key", url, err)
	}
	return App{t, key}
}

// Key returns the key in base32.
func (a App) Key() string { return a.key.Secret() }

// Code returns the passcode that the app shows at a time.
func (a App) Code(at time.Time) string {
	a.t.Helper()
	code, err := totp.GenerateCodeCustom(a.key.Secret(), at, totp.ValidateOpts{
		Period: uint(a.key.Period()), Digits: a.key.Digits(), Algorithm: a.key.Algorithm(),
	})
	if err != nil {
		a.t.Fatal(err)
	}
	return code
}

// WrongCode returns a well-formed passcode that is not valid within three periods of a time.
func (a App) WrongCode(at time.Time) string {
	var valid []string
	for n := -3; n <= 3; n++ {
		valid = append(valid, a.Code(at.Add(time.Duration(n*int(a.key.Period()))*time.Second)))
	}
	for n := 0; ; n++ {
		if code := fmt.Sprintf("%0*d", a.key.Digits().Length(), n); !slices.Contains(valid, code) {
			return code
		}
	}
}
