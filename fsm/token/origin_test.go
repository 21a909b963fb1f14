package token

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"
)

// nthStep is made at the time n.
func nthStep(n int) Step {
	return NewStep(TokenStep, StepIDOf(fmt.Sprint(n)), Instant(n), "auth/token/create")
}

func withHops(t Trail, from, to int, incidents ...*Source) Trail {
	for n := from; n <= to; n++ {
		t = t.Shortened(incidents).Then(nthStep(n))
	}
	return t
}

func sourceOf(t Trail) Source { return Source{Tokens: []StepID{t.Last().ID}} }

func TestSourceSelectsByTimeAndBranch(t *testing.T) {
	login := Step{Kind: LoginStep, ID: 1, At: 1, Path: "auth/staff/login/amy", Owner: "amy", Mount: "uuid"}
	trail := withHops(Trail{{login}}, 5, 6)
	for name, tc := range map[string]struct {
		source Source
		want   bool
	}{
		"method":                     {Source{Method: "auth/staff"}, true},
		"part of a segment":          {Source{Path: "auth/staff/login/am"}, false},
		"moved method":               {Source{Method: "auth/people", Mount: "uuid"}, true},
		"login before the time":      {Source{Method: "auth/staff", Since: 2}, false},
		"made by the owner since":    {Source{Owners: []string{"amy"}, Since: 5}, true},
		"made by the token before":   {Source{Tokens: []StepID{1}, Since: 6}, false},
		"the older token itself":     {Source{Tokens: []StepID{trail.Last().ID}, Since: 9}, true},
		"login after the release":    {Source{Method: "auth/staff", Until: 1}, false},
		"below a spared credential":  {Source{Method: "auth/staff", Spared: []StepID{nthStep(5).ID}}, false},
		"beside a spared credential": {Source{Method: "auth/staff", Spared: []StepID{2}}, true},
	} {
		if got := tc.source.Covers(trail); got != tc.want {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
}

func TestNoNumberOfHopsOrRotationsShedsASource(t *testing.T) {
	stolen := withHops(nil, 1, 20).Then(Step{Kind: LoginStep, ID: 1, At: 21, Path: "auth/staff/login", Owner: "amy", Mount: "uuid"})
	rotated := withHops(nil, 30, 31).RotatedBy(stolen, 2, 40)
	for n := 41; n < 2000; n++ {
		rotated = rotated.RotatedBy(withHops(nil, n, n), 2, Instant(n)).Shortened(nil)
	}
	for name, trail := range map[string]Trail{"hops": withHops(stolen, 22, 2000), "rotations": rotated.Then(nthStep(3))} {
		for _, s := range []Source{sourceOf(stolen), {Method: "auth/staff"}, {Mount: "uuid"}, {Path: "auth"}, {Owners: []string{"amy"}}} {
			if s.Since = 21; !s.Covers(trail) || !s.Covers(trail.Condensed()) && !s.Undecided(trail.Condensed()) {
				t.Errorf("%s: got no match of %+v, want one", name, s)
			}
		}
		other := Trail{{NewStep(LoginStep, 7, 1, "auth/other/login")}}
		for _, s := range []Source{sourceOf(other), {Method: "auth/other"}, {Owners: []string{"bob"}}} {
			if s.Covers(trail) {
				t.Errorf("%s: got a match of the unrelated %+v, want none", name, s)
			}
		}
	}
}

func TestSparedBranchStaysSpared(t *testing.T) {
	for _, depth := range []int{3, 20, 500} {
		service := withHops(nil, 1, depth)
		s := &Source{Tokens: []StepID{nthStep(1).ID}, Spared: []StepID{service.Last().ID}}
		if later := withHops(service, depth+1, 1000, s); s.Covers(later) || s.Undecided(later) || len(later[0]) > 64 {
			t.Errorf("spared at step %d: got %v, want a short trail that is exempt", depth, later)
		}
	}
}

// A shortened trail has the verdict of the whole one, or is undecided.
func TestShortenedTrailNeverGuesses(t *testing.T) {
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 0))
		hops, names := 1+r.IntN(150), 1+r.IntN(6)
		name := func() string { return fmt.Sprint(r.IntN(names)) }
		var whole, short Trail
		for n := 1; n <= hops; n++ {
			step := Step{Kind: TokenStep, ID: StepID(n), At: Instant(n), Path: name(), Owner: name()}
			if whole, short = whole.Then(step), short.Shortened(nil).Then(step); r.IntN(20) == 0 {
				holder := Trail{{{Kind: TokenStep, ID: StepID(hops + n), At: Instant(r.IntN(n)), Path: name(), Owner: name()}}}
				whole, short = whole.RotatedBy(holder, 1, step.At), short.RotatedBy(holder, 1, step.At)
			}
		}
		for n := 1; n <= 2*hops; n++ {
			for _, s := range []Source{{Tokens: []StepID{StepID(n)}}, {Path: name()}, {Owners: []string{name()}}} {
				s.Since = Instant(r.IntN(hops))
				if got, want := s.Covers(short), s.Covers(whole); got != want && !s.Undecided(short) {
					t.Fatalf("seed %d, %+v: got covered %v, want %v", seed, s, got, want)
				}
			}
		}
	}
}

func TestSparingAKeyDoesNotSpareItsRotation(t *testing.T) {
	thief, key := withHops(nil, 1, 1), nthStep(2)
	makers, s := Trail(nil).RotatedBy(thief, key.ID, 3), sourceOf(thief)
	for spared, want := range map[StepID]bool{key.ID: true, makers[1][1].ID: false} {
		if s.Spared = []StepID{spared}; s.Covers(makers.Then(key)) != want {
			t.Errorf("sparing %s: got covered %v, want %v", spared, !want, want)
		}
	}
}

func FuzzOriginIsBoundedAndReadsBack(f *testing.F) {
	for _, path := range []string{"auth/a", "a\tb\n\f", "a/\xff", strings.Repeat("ä/", 999)} {
		f.Add(path)
	}
	f.Fuzz(func(t *testing.T, path string) {
		Origin(path).Unpack()
		step := NewStep(CertificateStep, 1<<64-1, 1<<62, path)
		step.Owner, step.Mount = strings.Repeat("o", 36), strings.Repeat("m", 36)
		var trail, decoded Trail
		for i := range 2 * wholeSteps {
			if trail = trail.Then(step).Shortened(nil); i < maxLines {
				trail = trail.RotatedBy(trail, StepID(i), 1)
			}
		}
		if o := trail.Pack(); len(o) > MaxOrigin || !utf8.ValidString(string(o)) || !reflect.DeepEqual(o.Unpack(), trail) {
			t.Errorf("got %d bytes that read back as %v, want %v", len(o), o.Unpack(), trail)
		}
		if text, _ := json.Marshal(trail); json.Unmarshal(text, &decoded) != nil || !reflect.DeepEqual(decoded, trail) {
			t.Errorf("got %v from JSON, want %v", decoded, trail)
		}
		if path != "" && !new(Source{Path: path}).Names(&step) {
			t.Error("got no match of the path, want one")
		}
	})
}
