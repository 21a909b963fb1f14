// Package totp compares time-based passcodes (RFC 6238), and describes keys to authenticator apps.
//
// Contract: it keeps no state. Package fsm/mfa ensures that a passcode counts once and that guesses
// are limited.
package totp

import (
	"bytes"
	"crypto/subtle"
	"encoding/base32"
	"fmt"
	"image/png"
	"strings"
	"time"

	"github.com/boombuler/barcode"
	"github.com/boombuler/barcode/qr"
	"github.com/pquerna/otp"
	"github.com/pquerna/otp/hotp"
	"github.com/pquerna/otp/totp"

	"github.com/tokengrove/grove/fsm/mfa"
)

// Key is a secret key in clear, with the parameters of its passcodes.
type Key struct {
	Bytes      []byte
	Parameters mfa.Parameters
}

func (k Key) algorithm() otp.Algorithm {
	switch k.Parameters.Algorithm {
	case "SHA256":
		return otp.AlgorithmSHA256
	case "SHA512":
		return otp.AlgorithmSHA512
	}
	return otp.AlgorithmSHA1
}

// WellFormed reports whether text has the form of a passcode.
func WellFormed(text string, p mfa.Parameters) bool {
	return int64(len(text)) == p.Digits && strings.Trim(text, "0123456789") == ""
}

// Match returns the step within the skew around now that has the passcode, or 0. It does the same
// work for right and wrong passcodes.
func (k Key) Match(passcode string, now time.Time) (matched mfa.Step, err error) {
	p := k.Parameters
	secret := base32.StdEncoding.EncodeToString(k.Bytes)
	options := hotp.ValidateOpts{Digits: otp.Digits(p.Digits), Algorithm: k.algorithm()}
	present := now.Unix() / int64(p.Period/time.Second)
	for step := max(1, present-p.Skew); step <= present+p.Skew; step++ {
		want, err := hotp.GenerateCodeCustom(secret, uint64(step), options)
		if err != nil {
			return 0, fmt.Errorf("computing a passcode: %w", err)
		}
		if subtle.ConstantTimeCompare([]byte(passcode), []byte(want)) == 1 {
			matched = mfa.Step(step)
		}
	}
	return matched, nil
}

// URL returns the otpauth URL of the key. Apps show issuer and account beside its passcodes.
func (k Key) URL(issuer, account string) (string, error) {
	key, err := totp.Generate(totp.GenerateOpts{
		Issuer: issuer, AccountName: account, Secret: k.Bytes,
		Period: uint(k.Parameters.Period / time.Second), Digits: otp.Digits(k.Parameters.Digits),
		Algorithm: k.algorithm(),
	})
	if err != nil {
		return "", fmt.Errorf("describing a TOTP key: %w", err)
	}
	return key.String(), nil
}

// PNG returns the QR code of a URL as a square image. The image is larger than size if the code has
// more modules than that.
func PNG(url string, size int) ([]byte, error) {
	code, err := qr.Encode(url, qr.M, qr.Auto)
	if err == nil {
		size = max(size, code.Bounds().Dx())
		code, err = barcode.Scale(code, size, size)
	}
	var b bytes.Buffer
	if err == nil {
		err = png.Encode(&b, code)
	}
	if err != nil {
		return nil, fmt.Errorf("drawing a QR code: %w", err)
	}
	return b.Bytes(), nil
}

// quietZone is the width of the light border that scanners need, in modules.
const quietZone = 4

// Modules returns the QR code of a URL with its border, row by row. True is dark.
func Modules(url string) ([][]bool, error) {
	code, err := qr.Encode(url, qr.M, qr.Auto)
	if err != nil {
		return nil, fmt.Errorf("drawing a QR code: %w", err)
	}
	size := code.Bounds().Dx()
	rows := make([][]bool, size+2*quietZone)
	for y := range rows {
		rows[y] = make([]bool, len(rows))
	}
	for y := range size {
		for x := range size {
			red, _, _, _ := code.At(x, y).RGBA()
			rows[quietZone+y][quietZone+x] = red == 0
		}
	}
	return rows, nil
}
