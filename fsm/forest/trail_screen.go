package forest

import (
	"slices"

	"github.com/tokengrove/grove/fsm/token"
)

// TrailScreen rules out the tokens that the source of an incident cannot cover, without building
// their trails. It reads each token and each stored origin once.
type TrailScreen struct {
	// Methods has the UUIDs of the login methods for Screening.StartsAtMethod.
	Methods map[string]bool

	frozen          *Frozen
	source          *token.Source
	tokens, origins []Screening // caches, by index
	unknown         []Ref
	// step is the step of the token that was read last, and node is the token from which it was
	// decoded. They are reused, because neighboring tokens often differ only in their IDs.
	step token.Step
	node node
	// makers caches the makers of the token in the last call of Trail. sharedBy identifies that
	// token and its siblings, which have the same makers.
	makers   token.Trail
	sharedBy siblings
}

// siblings are the tokens with one parent and one stored origin.
type siblings struct {
	parent Ref
	origin uint32
}

// Screening is the result of a TrailScreen for one token.
type Screening struct {
	Suspect        bool // the source may cover the token
	Incomplete     bool // see token.Trail.IsComplete
	Wrapping       bool
	StartsAtMethod bool // its first step is a login at one of TrailScreen.Methods

	known bool
	walk  uint8 // the number of ancestors that its trail needs
}

// NewTrailScreen returns a screen for a source.
func (z *Frozen) NewTrailScreen(s *token.Source) *TrailScreen {
	return &TrailScreen{
		frozen: z, source: s, tokens: make([]Screening, len(z.nodes.pages)*pageSize),
		origins: make([]Screening, len(z.origins.texts.pages)*pageSize),
	}
}

// Screen returns the result for a live token.
func (s *TrailScreen) Screen(r Ref) Screening {
	s.unknown = s.unknown[:0]
	for top := r; !s.tokens[top].known; top = s.frozen.nodes.at(uint32(top)).parent {
		s.unknown = append(s.unknown, top)
		if !s.frozen.derivesOrigin(top) {
			break
		}
	}
	for _, next := range slices.Backward(s.unknown) {
		s.readStep(next)
		result := s.screenMakers(next)
		result.Suspect = result.Suspect || s.source.Names(&s.step)
		result.Wrapping = s.step.Kind == token.WrappingStep
		s.tokens[next] = result
	}
	return s.tokens[r]
}

// Trail is Frozen.Trail, and faster for consecutive tokens of one maker.
func (s *TrailScreen) Trail(r Ref) token.Trail {
	z := s.frozen
	own := siblings{z.nodes.at(uint32(r)).parent, sparseAt(z.origins.ofToken.pages, r)}
	if own != s.sharedBy || own == (siblings{}) {
		s.makers, s.sharedBy = z.trailWith(r), own
	}
	return s.makers.Then(z.step(r))
}

func (s *TrailScreen) readStep(r Ref) {
	if n := s.frozen.nodes.at(uint32(r)); n.properties != s.node.properties || n.path != s.node.path {
		s.step, s.node = s.frozen.step(r), *n
	} else if len(s.source.Tokens) > 0 {
		s.step.ID = s.frozen.stepID(r)
	}
}

// screenMakers screens the makers of r. s.step must be the step of r. If r derives its origin from
// its parent, that parent must have been screened.
func (s *TrailScreen) screenMakers(r Ref) Screening {
	z := s.frozen
	if z.derivesOrigin(r) {
		result := s.tokens[z.nodes.at(uint32(r)).parent]
		result.walk++
		result.Incomplete = result.Incomplete || result.walk > maxTrailWalk
		return result
	}
	origin := sparseAt(z.origins.ofToken.pages, r)
	if origin != 0 && s.origins[origin].known {
		return s.origins[origin]
	}
	makers := z.storedMakers(r, s.step.Kind)
	hasMakers := makers.Last().Kind != ""
	result := Screening{known: true, Incomplete: hasMakers && !makers.IsComplete()}
	result.StartsAtMethod = s.Methods[s.step.Mount]
	if hasMakers {
		result.StartsAtMethod = s.Methods[makers[0][0].Mount]
	}
	for _, line := range makers {
		for i := range line {
			result.Suspect = result.Suspect || s.source.Names(&line[i]) || s.source.MayHideIn(&line[i])
		}
	}
	if origin != 0 {
		s.origins[origin] = result
	}
	return result
}
