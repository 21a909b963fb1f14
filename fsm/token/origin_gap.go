package token

import "strings"

// The Digest of a gap is two Bloom filters in hexadecimal digits. A holder can fill them, which makes
// more sources match, but cannot remove a step.
//
//	┌──────────────────┬──────────────────────────────┐
//	│ IDs, 1024 bits   │ other facts, 512 bits        │
//	└──────────────────┴──────────────────────────────┘
//
// A service that replaces its own credential for years fills only the first filter, because its paths,
// mounts and owners repeat.
const (
	idDigits     = 256
	factDigits   = 128
	digestDigits = idDigits + factDigits
	digestProbes = 7
	hexDigits    = "0123456789abcdef"
)

// fact is something that a gap remembers of a step.
type fact struct {
	hash          uint64
	first, digits uint64 // of its filter
}

func idFact(id StepID) fact { return fact{uint64(id), 0, idDigits} }

// The tags of textFact. They are on disk.
const (
	ownerTag     = 1
	mountTag     = 2
	pathTag      = 3
	tokenPathTag = 4
)

func textFact(tag uint64, text string) fact {
	return fact{uint64(StepIDOf(text)) + tag, idDigits, factDigits}
}

// bits yields the digits and the masks of the fact. They come from the generator SplitMix64.
func (f fact) bits(yield func(digit uint64, mask byte) bool) {
	for i := range uint64(digestProbes) {
		z := f.hash + (i+1)*0x9e3779b97f4a7c15
		z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
		z = (z ^ z>>27) * 0x94d049bb133111eb
		if z ^= z >> 31; !yield(f.first+z/4%f.digits, 1<<(z%4)) {
			return
		}
	}
}

// digit returns four bits of the digest. A damaged digest has all bits, so it hides nothing.
func (s *Step) digit(i uint64) byte {
	if len(s.Digest) != digestDigits {
		return 15
	}
	return byte(strings.IndexByte(hexDigits, s.Digest[i])) & 15
}

// mayHave reports whether one of the steps of a gap may have had the fact.
func (s *Step) mayHave(f fact) bool {
	for i, mask := range f.bits {
		if s.digit(i)&mask == 0 {
			return false
		}
	}
	return true
}

// digest is a Digest with the values of its digits.
type digest [digestDigits]byte

func (d *digest) add(f fact) {
	for i, mask := range f.bits {
		d[i] |= mask
	}
}

func (d *digest) addStep(s *Step) {
	if s.Kind == GapStep {
		for i := range d {
			d[i] |= s.digit(uint64(i))
		}
		return
	}
	d.add(idFact(s.ID))
	d.add(textFact(ownerTag, s.Owner))
	d.add(textFact(mountTag, s.Mount))
	for path := s.Path; path != ""; path = path[:max(0, strings.LastIndexByte(path, '/'))] {
		if d.add(textFact(pathTag, path)); s.isToken() {
			d.add(textFact(tokenPathTag, path))
		}
	}
}

// gapOf returns the gap that stands for the steps.
func gapOf(steps []Step) Step {
	gap, d := Step{Kind: GapStep}, digest{}
	for i := range steps {
		if d.addStep(&steps[i]); i == 0 {
			gap.At = steps[i].At
		}
		gap.Latest = max(gap.Latest, steps[i].At, steps[i].Latest)
	}
	for i, bits := range d {
		d[i] = hexDigits[bits]
	}
	gap.Digest = string(d[:])
	return gap
}
