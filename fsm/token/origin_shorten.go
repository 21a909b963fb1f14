package token

import "slices"

// A holder can make a line arbitrarily long, so a line of more than wholeSteps is shortened. A
// shortened line only loses facts and gains none, so no source matches it by chance. Earlier steps
// have priority, because a thief can only add later ones.
const (
	wholeSteps           = 16
	wholeHead, wholeTail = 2, 7   // the steps at both ends that stay whole
	namedHead, namedTail = 32, 24 // the steps at both ends that keep at least their ID and time
	maxClasses           = 16
)

// stepClass holds the fields of a step that a Source with a method, a path or an owner compares.
// Even a long line usually has few classes: a service that replaces its own credential for years
// repeats only two.
type stepClass struct {
	kind               StepKind
	path, owner, mount string
}

// detail is how much a shortened line keeps of a step.
type detail struct {
	whole, named bool
	lossy        bool // no whole step has its class
}

// Shortened returns the trail in a bounded size. It keeps the steps that the sources name or spare
// by ID, so further steps do not change whether these sources cover the trail.
func (t Trail) Shortened(sources []*Source) Trail {
	if !slices.ContainsFunc(t, func(l Line) bool { return len(l) > wholeSteps }) {
		return t
	}
	short := slices.Clone(t)
	for i, l := range t {
		if len(l) > wholeSteps {
			short[i] = l.reducedTo(l.details(sources))
		}
	}
	return short
}

func (l Line) details(sources []*Source) []detail {
	details := make([]detail, len(l))
	for i := range l {
		details[i].whole = i < wholeHead || i >= len(l)-wholeTail
		details[i].named = i < namedHead || i >= len(l)-namedTail
	}
	l.keepClasses(details)
	for _, s := range sources {
		for _, i := range []int{l.indexOfAny(s.Spared), l.indexOfAny(s.Tokens)} {
			if i >= 0 {
				details[i].named = true
			}
		}
	}
	for i, d := range details {
		if (d.whole || d.named) && l.followsRotation(i) {
			details[i-1].named = true
		}
	}
	return details
}

// keepClasses marks up to three steps of each class as whole. The first step keeps the rank of the
// class among the maxClasses that are kept. The step that was created last and the step that was
// used last decide whether the class matches, for any Source.Since. These two differ only in a
// merged line. The steps of further classes are marked as lossy.
func (l Line) keepClasses(details []detail) {
	type members struct{ created, used int }
	var classes []stepClass
	var latest []members
	for i, s := range l {
		if !s.hasClass() || l.followsRotation(i) {
			continue
		}
		class := stepClass{s.Kind, s.Path, s.Owner, s.Mount}
		switch n := slices.Index(classes, class); {
		case n >= 0:
			if s.At >= l[latest[n].created].At {
				latest[n].created = i
			}
			if l.usedAt(i) >= l.usedAt(latest[n].used) {
				latest[n].used = i
			}
		case len(classes) < maxClasses:
			classes, latest, details[i].whole = append(classes, class), append(latest, members{i, i}), true
		default:
			details[i].lossy = true
		}
	}
	for _, m := range latest {
		details[m.created].whole, details[m.used].whole = true, true
	}
}

func (s *Step) hasClass() bool { return s.Path != "" || s.Owner != "" || s.Mount != "" }

func (l Line) reducedTo(details []detail) (short Line) {
	for i, s := range l {
		d := details[i]
		switch lossy := s.Lossy || d.lossy; {
		case d.whole, d.named && !s.hasClass():
			short = append(short, s)
		case d.named:
			short = append(short, Step{Kind: HopStep, ID: s.ID, At: s.At, Lossy: lossy})
		case short[len(short)-1].Kind != GapStep:
			short = append(short, Step{Kind: GapStep, At: s.At, Lossy: lossy})
		case lossy:
			short[len(short)-1].Lossy = true
		}
	}
	return short
}

// condensedSteps is the number of whole steps that fit into a datagram.
const condensedSteps = 8

// Condensed returns the start and the last step of each line, for an audit device that sends datagrams.
func (t Trail) Condensed() Trail {
	short := slices.Clone(t)
	for i, l := range t {
		if head := max(1, condensedSteps/len(t)-1); len(l) > head+1 && len(slices.Concat(t...)) > condensedSteps {
			short[i] = append(l[:head:head], Step{Kind: GapStep, At: l[head].At, Lossy: true}, l[len(l)-1])
		}
	}
	return short
}
