package shamir

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"testing"
)

func TestExactlyTheThresholdRecovers(t *testing.T) {
	for threshold := 1; threshold <= 5; threshold++ {
		secret, shares, err := Split(rand.Reader, 5, threshold)
		if err != nil {
			t.Fatal(err)
		}
		for subset := 1; subset < 1<<len(shares); subset++ {
			var held []Share
			for i, s := range shares {
				if subset>>i&1 == 1 {
					held = append(held, s)
				}
			}
			got, err := Combine(held)
			if want := len(held) >= threshold; err != nil || bytes.Equal(got, secret) != want {
				t.Errorf("threshold %d, shares %05b: got error %v and recovery %t, want recovery %t", threshold, subset, err, !want, want)
			}
		}
	}
}

func TestBadArguments(t *testing.T) {
	for _, c := range [][2]int{{0, 0}, {1, 0}, {2, 3}, {256, 2}, {-1, -1}} {
		if _, _, err := Split(rand.Reader, c[0], c[1]); err == nil {
			t.Errorf("%d shares, threshold %d: got no error", c[0], c[1])
		}
	}
	for name, shares := range map[string][]Share{"none": nil, "index 0": {{}}, "repeated index": {{32: 1}, {0: 1, 32: 1}}} {
		if _, err := Combine(shares); err == nil {
			t.Errorf("%s: got no error", name)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(" " + hex.EncodeToString(bytes.Repeat([]byte{0xff}, 33)) + "\r\n")
	f.Add(base64.StdEncoding.EncodeToString(make([]byte, 33)))
	f.Add("word")
	f.Fuzz(func(t *testing.T, text string) {
		s, err := Parse(text)
		if err != nil {
			return
		}
		for _, again := range []string{hex.EncodeToString(s.Bytes()), base64.StdEncoding.EncodeToString(s.Bytes())} {
			if got, err := Parse(again); err != nil || got != s {
				t.Errorf("Parse(%q): got %x, %v, want %x", again, got, err, s)
			}
		}
		Combine([]Share{s}) // must not panic
	})
}
