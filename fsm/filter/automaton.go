package filter

import (
	"encoding/binary"
	"errors"
	"regexp/syntax"
	"slices"
	"unicode"
	"unicode/utf8"
)

// maxBuildSteps bounds the work of building one automaton, and with it the size of its table.
const maxBuildSteps = 1 << 18

// maxCheapBuildSteps is the same bound for ParseCheap.
const maxCheapBuildSteps = maxBuildSteps / 8

var errTooManyStates = errors.New("the regular expression is too complex: use fewer counted repetitions, " +
	"or begin it with ^")

// automaton is a regular expression as a deterministic finite automaton. It needs one step for each
// character, where package regexp needs up to one for each character and instruction. Holders
// choose the texts that a pattern reads while other requests wait, so that factor matters.
type automaton struct {
	// Characters that no instruction tells apart form a class. starts holds the first character of
	// each interval of Unicode, and classes the class of that interval.
	starts  []rune
	classes []uint32
	ascii   [utf8.RuneSelf]uint32
	// next has a row for each state, with a column for each class and a last one for the end of the
	// text. A state is the offset of its row.
	next  []uint32
	width uint32
}

// The final states. They are below the offsets of all other rows.
const (
	rejected = 0
	accepted = 1
)

// match reports whether s contains a match. It reads about limit bytes at most, and decided is
// false if the result depends on the rest.
func (a *automaton) match(s string, limit int) (matches, decided bool) {
	state := a.width // the first row is unused
	for i, r := range s {
		if i >= limit {
			return false, false
		}
		if r < utf8.RuneSelf {
			state = a.next[state+a.ascii[r]]
		} else {
			state = a.next[state+a.classOf(r)]
		}
		if state <= accepted {
			return state == accepted, true
		}
	}
	return a.next[state+a.width-1] == accepted, true
}

func (a *automaton) classOf(r rune) uint32 {
	i, found := slices.BinarySearch(a.starts, r)
	if !found {
		i--
	}
	return a.classes[i]
}

// automatonBuilder performs the subset construction.
type automatonBuilder struct {
	automaton
	program         *syntax.Prog
	steps, maxSteps int
	// contextual is set if an assertion looks at the neighbouring characters, as \b does.
	contextual bool
	examples   []rune     // one character of each class
	consumed   [][]uint32 // the classes that each instruction consumes
	states     []subset
	offsets    map[string]uint32 // of the states, by their encoding
	visited    []int             // for each instruction, the last closure that has reached it
	closures   int
}

// subset is a state: the instructions that continue after a character.
type subset struct {
	instructions []uint32
	previous     rune // the result of context for that character, -1 at the start of the text
}

// newAutomaton fails with errTooManyStates if it exceeds maxSteps.
func newAutomaton(tree *syntax.Regexp, maxSteps int) (*automaton, error) {
	program, err := syntax.Compile(tree.Simplify())
	if err != nil {
		return nil, err
	}
	b := automatonBuilder{program: program, offsets: map[string]uint32{}, visited: make([]int, len(program.Inst))}
	b.maxSteps = maxSteps
	b.findClasses()
	b.next = make([]uint32, b.width)
	b.offsetOf(subset{previous: -1})
	for i := 0; i < len(b.states) && b.steps <= b.maxSteps; i++ {
		b.addRow(b.states[i])
	}
	if b.steps > b.maxSteps {
		return nil, errTooManyStates
	}
	b.rejectEarly()
	return new(b.automaton), nil
}

func consumesCharacter(in *syntax.Inst) bool {
	return in.Op == syntax.InstRune || in.Op == syntax.InstRune1 || in.Op == syntax.InstRuneAny ||
		in.Op == syntax.InstRuneAnyNotNL
}

// findClasses partitions the characters.
func (b *automatonBuilder) findClasses() {
	var sets []*syntax.Inst // one instruction for each distinct set of characters
	setOf := make([]int, len(b.program.Inst))
	for pc := range b.program.Inst {
		in := &b.program.Inst[pc]
		if in.Op == syntax.InstEmptyWidth && syntax.EmptyOp(in.Arg)&^(syntax.EmptyBeginText|syntax.EmptyEndText) != 0 {
			b.contextual = true
		}
		setOf[pc] = slices.IndexFunc(sets, func(set *syntax.Inst) bool {
			return set.Arg == in.Arg && slices.Equal(set.Rune, in.Rune)
		})
		if consumesCharacter(in) && setOf[pc] < 0 {
			setOf[pc], sets = len(sets), append(sets, in)
		}
	}
	b.findIntervals(sets)
	bySignature, bySet := map[string]uint32{}, make([][]uint32, len(sets))
	for _, r := range b.starts {
		if b.steps += len(sets); b.steps > b.maxSteps {
			return
		}
		var members []uint32
		for i, set := range sets {
			if set.MatchRune(r) {
				members = append(members, uint32(i))
			}
		}
		signature := subset{members, b.context(r)}.encode()
		class, known := bySignature[signature]
		if !known {
			class = uint32(len(b.examples))
			bySignature[signature], b.examples = class, append(b.examples, r)
			for _, i := range members {
				bySet[i] = append(bySet[i], class)
			}
		}
		b.classes = append(b.classes, class)
	}
	for r := range b.ascii {
		b.ascii[r] = b.classOf(rune(r))
	}
	b.width, b.consumed = uint32(len(b.examples)+1), make([][]uint32, len(setOf))
	for pc, set := range setOf {
		if set >= 0 {
			b.consumed[pc] = bySet[set]
		}
	}
}

// findIntervals sets starts, so that no set and no assertion tells two characters of an interval
// apart.
func (b *automatonBuilder) findIntervals(sets []*syntax.Inst) {
	b.starts = []rune{0, '\n', '\n' + 1, '0', '9' + 1, 'A', 'Z' + 1, '_', '_' + 1, 'a', 'z' + 1}
	for _, set := range sets {
		if len(set.Rune) > 1 {
			for i := 0; i < len(set.Rune); i += 2 {
				b.starts = append(b.starts, set.Rune[i], set.Rune[i+1]+1)
			}
		} else if len(set.Rune) == 1 {
			b.starts = append(b.starts, set.Rune[0], set.Rune[0]+1)
			for r := unicode.SimpleFold(set.Rune[0]); r != set.Rune[0] &&
				syntax.Flags(set.Arg)&syntax.FoldCase != 0; r = unicode.SimpleFold(r) {
				b.starts = append(b.starts, r, r+1)
			}
		}
	}
	slices.Sort(b.starts)
	b.starts = slices.Compact(b.starts)
}

// context returns a character that no assertion of the program tells from r.
func (b *automatonBuilder) context(r rune) rune {
	switch {
	case b.contextual && r == '\n':
		return '\n'
	case b.contextual && syntax.IsWordChar(r):
		return 'a'
	}
	return ' '
}

func (s subset) encode() string {
	encoded := append(make([]byte, 0, 1+2*len(s.instructions)), byte(s.previous))
	for _, pc := range s.instructions {
		encoded = binary.AppendUvarint(encoded, uint64(pc))
	}
	return string(encoded)
}

// offsetOf returns the row of a state, and queues the state if it is new.
func (b *automatonBuilder) offsetOf(s subset) uint32 {
	b.steps += 1 + len(s.instructions)
	slices.Sort(s.instructions)
	s.instructions = slices.Compact(s.instructions)
	key := s.encode()
	if b.offsets[key] == 0 {
		b.states = append(b.states, s)
		b.offsets[key] = uint32(len(b.states)) * b.width
	}
	return b.offsets[key]
}

// addRow appends the transitions of a state.
func (b *automatonBuilder) addRow(s subset) {
	row, contexts := make([]uint32, b.width), []rune{' '}
	if b.contextual {
		contexts = []rune{' ', 'a', '\n'}
	}
	for _, context := range contexts {
		consumers, matched := b.closure(s, context)
		continued := make([][]uint32, len(b.examples))
		for _, pc := range consumers {
			if b.steps += len(b.consumed[pc]); b.steps > b.maxSteps {
				return
			}
			for _, class := range b.consumed[pc] {
				continued[class] = append(continued[class], b.program.Inst[pc].Out)
			}
		}
		for class, r := range b.examples {
			switch b.steps++; {
			case b.context(r) != context:
			case matched:
				row[class] = accepted
			default:
				row[class] = b.offsetOf(subset{continued[class], context})
			}
		}
	}
	if _, matched := b.closure(s, -1); matched {
		row[b.width-1] = accepted
	}
	b.next = append(b.next, row...)
}

// closure follows all instructions that consume nothing, before the character next. A match may
// begin anywhere, so it also follows the start of the program.
func (b *automatonBuilder) closure(s subset, next rune) (consumers []uint32, matched bool) {
	b.closures++
	satisfied := syntax.EmptyOpContext(s.previous, next)
	for open := append(slices.Clone(s.instructions), uint32(b.program.Start)); len(open) > 0; b.steps++ {
		pc := open[len(open)-1]
		if open = open[:len(open)-1]; b.visited[pc] == b.closures {
			continue
		}
		b.visited[pc] = b.closures
		switch in := &b.program.Inst[pc]; {
		case in.Op == syntax.InstMatch:
			return nil, true
		case consumesCharacter(in):
			consumers = append(consumers, pc)
		case in.Op == syntax.InstAlt || in.Op == syntax.InstAltMatch:
			open = append(open, in.Out, in.Arg)
		case in.Op == syntax.InstFail, in.Op == syntax.InstEmptyWidth && syntax.EmptyOp(in.Arg)&^satisfied != 0:
		default:
			open = append(open, in.Out)
		}
	}
	return consumers, false
}

// rejectEarly replaces the states from which no text is accepted. A pattern that begins with ^ is
// then decided by the first characters of a long text.
func (b *automatonBuilder) rejectEarly() {
	predecessors := make([][]uint32, len(b.states)+1) // by row; row 0 stands for accepted
	for i, state := range b.next {
		if state != rejected {
			predecessors[state/b.width] = append(predecessors[state/b.width], uint32(i)/b.width)
		}
	}
	useful := make([]bool, len(predecessors))
	useful[0] = true
	for open := []uint32{0}; len(open) > 0; open = open[1:] {
		for _, row := range predecessors[open[0]] {
			if !useful[row] {
				useful[row], open = true, append(open, row)
			}
		}
	}
	for i, state := range b.next {
		if !useful[state/b.width] {
			b.next[i] = rejected
		}
	}
}
