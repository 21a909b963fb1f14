package run

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// maxRefusals bounds the fields that one error lists.
const maxRefusals = 20

// variableSet collects the variables that secrets set.
type variableSet struct {
	variables []string // NAME=VALUE
	upperCase bool

	inherited map[string]string
	named     map[string]bool      // variables of -env
	taken     map[secretField]bool // fields of -env
	sources   map[string]string    // of the variables of -env-all, as PATH#FIELD
}

type secretField struct {
	at    Location
	field string
}

func newVariableSet(environment []string, upperCase bool) *variableSet {
	s := &variableSet{
		upperCase: upperCase, inherited: map[string]string{},
		named: map[string]bool{}, taken: map[secretField]bool{}, sources: map[string]string{},
	}
	for _, variable := range environment {
		name, value, _ := strings.Cut(variable, "=")
		s.inherited[name] = value
	}
	return s
}

// addNamed adds a variable that the caller has named. All of these precede addWhole.
func (s *variableSet) addNamed(v Variable, at Location, secret fields) error {
	value, err := secret.value(v)
	s.variables = append(s.variables, v.Name+"="+value)
	s.named[v.Name], s.taken[secretField{at, v.Field}] = true, true
	return err
}

// addWhole adds the fields of a secret. It skips a field only if the caller has named that field or its
// variable, and refuses the secret for any other field that it cannot add.
func (s *variableSet) addWhole(whole WholeSecret, at Location, secret fields) error {
	if len(secret) == 0 {
		return fmt.Errorf("%s has no fields", whole.Path)
	}
	trial := *s
	trial.variables, trial.sources = nil, maps.Clone(s.sources)
	refused := s.addFields(whole, at, secret)
	if len(refused) == 0 {
		return nil
	}
	var lines []string
	for _, r := range refused[:min(len(refused), maxRefusals)] {
		lines = append(lines, fmt.Sprintf("  the field %.100q would set %.100q, %v", r.Field, r.Name, r.reason))
	}
	if more := len(refused) - maxRefusals; more > 0 {
		lines = append(lines, fmt.Sprintf("  and %d more", more))
	}
	if len(trial.addFields(WholeSecret{Prefix: "APP_", Path: whole.Path}, at, secret)) == 0 {
		lines = append(lines, "Choose a prefix with -env-all=APP_="+whole.Path)
	}
	if slices.ContainsFunc(refused, func(r refusedField) bool { return secret[r.Field] != nil }) {
		lines = append(lines, fmt.Sprintf("To choose the variable of a field, add -env=NAME=%s#FIELD", whole.Path))
	}
	if slices.ContainsFunc(refused, func(r refusedField) bool { return secret[r.Field] == nil }) {
		lines = append(lines, "Give each field that is null a value, or remove it from the secret")
	}
	return fmt.Errorf("cannot take all fields of %s:\n%s", whole.Path, strings.Join(lines, "\n"))
}

// refusedField is a field that must not set its variable.
type refusedField struct {
	Variable
	reason error
}

// addFields adds the fields that pass check, and returns the others that the caller has not named.
func (s *variableSet) addFields(whole WholeSecret, at Location, secret fields) (refused []refusedField) {
	for _, field := range slices.Sorted(maps.Keys(secret)) {
		v := Variable{Name: whole.Prefix + s.spell(field), Path: whole.Path, Field: field}
		if s.named[v.Name] {
			continue
		}
		value, _ := secret.value(v) // it fails for null, which check reports
		if err := s.check(v, whole.Prefix, secret[field] == nil, value); err == nil {
			s.variables, s.sources[v.Name] = append(s.variables, v.Name+"="+value), v.Path+"#"+field
		} else if !s.taken[secretField{at, field}] {
			refused = append(refused, refusedField{v, err})
		}
	}
	return refused
}

// spell returns the part of a variable's name that stands for a field.
func (s *variableSet) spell(field string) string {
	if !s.upperCase {
		return field
	}
	return strings.Map(func(r rune) rune {
		switch {
		case r == '-' || r == '.':
			return '_'
		case 'a' <= r && r <= 'z': // unicode.ToUpper would turn ſ into S
			return r - 'a' + 'A'
		}
		return r
	}, field)
}

// check returns the reason why a field must not set its variable, as a relative clause.
func (s *variableSet) check(v Variable, prefix string, isNull bool, value string) error {
	switch inherited, exists := s.inherited[v.Name]; {
	case strings.ContainsAny(v.Name, ".-"):
		return errors.New("which is no name of a variable; -env-upper replaces dots and dashes")
	case v.Field == "" || !variableName.MatchString(v.Name):
		return errors.New("which is no name of a variable")
	case isNull:
		return errors.New("but its value is null")
	case s.sources[v.Name] != "":
		return fmt.Errorf("which %.200q sets too", s.sources[v.Name])
	case exists && inherited != value:
		return errors.New("which the environment has already")
	}
	return checkFieldName(v.Name, prefix)
}
