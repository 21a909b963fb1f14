package unicode15

import (
	"fmt"
	"maps"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"
)

// The syntax of a valid pattern, as far as Pattern needs it.
const (
	escape     = `\\x\{[[:xdigit:]]+\}|\\x[[:xdigit:]]{2}|\\[0-7]{1,3}|\\.`
	namedClass = `\\[pP](?:\{[^}]*\}|.)`
)

var (
	beyondASCII = regexp.MustCompile(`[^\x00-\x7f]|\\[pPx0-7]`)
	// element matches quoted text, the start of a group, flags, a named class or one character.
	element = regexp.MustCompile(`(?s)^(?:\\Q.*?(?:\\E|$)|\(\?[imsU-]*[:)]|\[\^?|` + namedClass + `|` + escape + `|.)`)
	// member matches a class, a range or a character between brackets.
	member = regexp.MustCompile(`(?s)^(?:` + namedClass + `|\[:\^?[a-z]+:\]|\\[dDsSwW]|` +
		`(?:` + escape + `|.)(?:-(?:` + escape + `|[^\]]))?)`)
)

// Pattern rewrites a regular expression so that it matches the same texts as in Go 1.26. It spells
// out each class and character whose meaning has changed. syntax.Parse must accept the pattern.
func Pattern(pattern string, ignoresCase bool) (string, error) {
	if !beyondASCII.MatchString(pattern) {
		return pattern, nil
	}
	var out strings.Builder
	var outer []bool // ignoresCase outside each open group
	for rest := pattern; rest != ""; {
		start, text := rest, element.FindString(rest)
		rest = rest[len(text):]
		opening, members := "[", []string(nil)
		switch {
		case text[0] == '(':
			if !strings.HasSuffix(text, ")") {
				outer = append(outer, ignoresCase)
			}
			set, cleared, _ := strings.Cut(text, "-")
			ignoresCase = (ignoresCase || strings.Contains(set, "i")) && !strings.Contains(cleared, "i")
		case text == ")":
			ignoresCase, outer = outer[len(outer)-1], outer[:len(outer)-1]
		case strings.HasPrefix(text, `\Q`):
			text = `\Q`
			for _, r := range strings.TrimSuffix(start[2:len(start)-len(rest)], `\E`) {
				if ignoresCase && hadNoCase(r) {
					text += `\E(?-i:` + string(r) + `)\Q`
				} else {
					text += string(r)
				}
			}
			text += `\E`
		case text[0] == '[':
			for len(members) == 0 || rest[0] != ']' {
				next := member.FindString(rest)
				members, rest = append(members, next), rest[len(next):]
			}
			opening, rest = text, rest[1:]
			text = start[:len(start)-len(rest)]
		case beyondASCII.MatchString(text):
			members = []string{text}
		}
		if ignoresCase || slices.ContainsFunc(members, isNamedClass) {
			ranges, changed, err := spellOut(members, ignoresCase)
			if err != nil {
				return "", err
			}
			if changed {
				text = `(?-i:` + opening + `\P{Any}` + ranges + `])` // brackets must not be empty
			}
		}
		out.WriteString(text)
	}
	return out.String(), nil
}

func isNamedClass(member string) bool {
	return strings.HasPrefix(member, `\p`) || strings.HasPrefix(member, `\P`)
}

// spellOut returns the ranges that the members of a class have in Unicode 15, and whether package
// regexp finds others.
func spellOut(members []string, ignoresCase bool) (ranges string, changed bool, err error) {
	var out strings.Builder
	for _, text := range slices.Compact(slices.Sorted(slices.Values(members))) {
		isNamed := isNamedClass(text)
		if isNamed && isLaterScript(text[2:]) {
			return "", false, &syntax.Error{Code: syntax.ErrInvalidCharRange, Expr: text}
		}
		current, err := compileMember(text, ignoresCase)
		if err != nil {
			return "", false, err
		}
		exact, err := compileMember(text, false)
		if err != nil {
			return "", false, err
		}
		starts := intervals(current, exact)
		for i, r := range starts[:len(starts)-1] {
			contains := current.MatchRune(r)
			switch {
			case isNamed && isAdded(r):
				contains = current.MatchRune(unicode.MaxRune) // is never assigned
			case isNamed && lookalikes[r] != 0:
				contains = current.MatchRune(lookalikes[r])
			case !isNamed && hadNoCase(r):
				contains = exact.MatchRune(r)
			}
			changed = changed || contains != current.MatchRune(r)
			if contains {
				fmt.Fprintf(&out, `\x{%x}-\x{%x}`, r, starts[i+1]-1)
			}
		}
	}
	return out.String(), changed, nil
}

// compileMember returns the instruction that matches one member of a class.
func compileMember(text string, ignoresCase bool) (*syntax.Inst, error) {
	flags := syntax.Perl
	if ignoresCase {
		flags |= syntax.FoldCase
	}
	if text[0] == ']' || text[0] == '^' {
		text = `\` + text
	}
	tree, err := syntax.Parse("["+text+"]", flags)
	if err != nil {
		return nil, err
	}
	program, err := syntax.Compile(tree)
	if err != nil {
		return nil, err
	}
	return &program.Inst[program.Start], nil
}

// intervals returns the first character of each interval that the sets and the tables treat alike,
// and then the end of the last one.
func intervals(sets ...*syntax.Inst) []rune {
	starts := []rune{0, unicode.MaxRune + 1}
	for _, bounds := range added {
		starts = append(starts, bounds[0], bounds[1]+1)
	}
	singles := append(slices.Sorted(maps.Keys(lookalikes)), paired...)
	for _, set := range sets {
		if len(set.Rune) == 1 { // a character, perhaps with its one other letter case
			singles = append(singles, set.Rune[0], unicode.SimpleFold(set.Rune[0]))
		}
		for i := 1; i < len(set.Rune); i += 2 {
			starts = append(starts, set.Rune[i-1], set.Rune[i]+1)
		}
	}
	for _, r := range singles {
		starts = append(starts, r, r+1)
	}
	slices.Sort(starts)
	return slices.Compact(starts)
}

// isLaterScript reports whether Go 1.26 refuses a name such as {^Old_Italic}. It knows no script
// whose name has several words.
func isLaterScript(name string) bool {
	bare := strings.NewReplacer("{", "", "}", "", "^", "", "_", "", "-", "", " ", "")
	name = bare.Replace(name)
	for _, script := range slices.Sorted(maps.Keys(unicode.Scripts)) {
		if strings.EqualFold(name, bare.Replace(script)) {
			return script[1:] != strings.ToLower(script[1:]) || slices.Contains(addedScripts, script)
		}
	}
	return false
}
