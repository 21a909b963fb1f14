package engine

import "testing"

func TestParseSerial(t *testing.T) {
	for text, want := range map[string]string{
		"3F:0a": "3f:0a", "3f-0a": "3f:0a", "00f0a": "0f:0a", "0": "00", "": "", "::": "", "0x1": "", "1 2": "",
	} {
		if got, err := ParseSerial(text); got.String() != want || (err == nil) != (want != "") {
			t.Errorf("%q: got %q and %v, want %q", text, got, err, want)
		}
	}
}

func FuzzParseSerial(f *testing.F) {
	f.Add("3f:0a")
	f.Fuzz(func(t *testing.T, text string) {
		if serial, err := ParseSerial(text); err == nil {
			if again, err := ParseSerial(serial.String()); again != serial {
				t.Errorf("%q is %s, which reads back as %s: %v", text, serial, again, err)
			}
		}
	})
}
