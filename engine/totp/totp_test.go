package totp

import (
	"bytes"
	"image/png"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/mfa"
)

// The passcodes are those of RFC 6238, appendix B, at the time 1111111109.
func TestMatchAcceptsOnlyTheSkew(t *testing.T) {
	const at, step = 1111111109, mfa.Step(1111111109 / 30)
	for algorithm, tc := range map[string]struct {
		size int
		code string
	}{"SHA1": {20, "07081804"}, "SHA256": {32, "68084774"}, "SHA512": {64, "25091201"}} {
		for skew := range int64(2) {
			key := Key{[]byte(strings.Repeat("1234567890", 7)[:tc.size]), mfa.Parameters{Algorithm: algorithm, Digits: 8, Period: 30 * time.Second, Skew: skew}}
			for offset := int64(-2); offset <= 2; offset++ {
				want := step
				if max(offset, -offset) > skew {
					want = 0
				}
				if got, err := key.Match(tc.code, time.Unix(at+30*offset, 0)); got != want || err != nil {
					t.Errorf("%s with skew %d, %d periods later: got %d, %v, want %d", algorithm, skew, offset, got, err, want)
				}
			}
		}
	}
}

func TestWellFormed(t *testing.T) {
	for text, want := range map[string]bool{"012345": true, "12345": false, "1234567": false, "123 45": false, " 12345": false, "12e456": false} {
		if got := WellFormed(text, mfa.Parameters{Digits: 6}); got != want {
			t.Errorf("%q: got %v, want %v", text, got, want)
		}
	}
}

func TestImageGrowsToFitTheCode(t *testing.T) {
	const url = "otpauth://totp/a:b?secret=AAAA"
	rows, err := Modules(url)
	if err != nil {
		t.Fatal(err)
	}
	for size, want := range map[int]int{1: len(rows) - 2*quietZone, 200: 200} {
		b, err := PNG(url, size)
		if err != nil {
			t.Fatal(err)
		}
		if image, err := png.DecodeConfig(bytes.NewReader(b)); err != nil || image.Width != want {
			t.Errorf("size %d: got the width %d, %v, want %d", size, image.Width, err, want)
		}
	}
}
