package main

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
)

// inputs are the choices of one case. A key such as "role.ttl" names a part and a field of it.
// Every input has a default, so a case can be played with any subset of its inputs.
type inputs map[string]any

// part returns the fields of one part on top of their defaults. A nil value removes a default.
func (in inputs) part(name string, defaults object) object {
	fields := object{}
	maps.Copy(fields, defaults)
	for key, value := range in {
		if field, ok := strings.CutPrefix(key, name+"."); ok {
			fields[field] = value
		}
	}
	maps.DeleteFunc(fields, func(_ string, value any) bool { return value == nil })
	return fields
}

// text returns an input as text, or "" if the case lacks it.
func (in inputs) text(key string) string {
	if in[key] == nil {
		return ""
	}
	return fmt.Sprint(in[key])
}

// list returns the comma-separated elements of an input.
func (in inputs) list(key string) []string {
	return strings.FieldsFunc(in.text(key), func(r rune) bool { return r == ',' })
}

// choices lists the values that each field can have.
type choices map[string][]any

// A draw sets between least and most fields of a part.
type draw struct {
	part        string
	least, most int
	from        choices
}

// A scenario is a sequence of requests, with the inputs that vary it.
type scenario struct {
	name  string
	draws []draw
	play  func(*trial)
}

// testCase is a scenario with its inputs.
type testCase struct {
	scenario scenario
	inputs   inputs
}

func (c testCase) String() string { return c.scenario.name + " " + encode(c.inputs) }

// generate returns count different cases. A scenario with few combinations gets fewer of them.
func generate(scenarios []scenario, seed uint64, count int) []testCase {
	random := rand.New(rand.NewPCG(seed, 0))
	var cases []testCase
	seen := map[string]bool{}
	for try := 0; len(cases) < count && try < 100*count; try++ {
		c := testCase{scenarios[try%len(scenarios)], inputs{}}
		for _, d := range c.scenario.draws {
			d.addTo(c.inputs, random)
		}
		if text := c.String(); !seen[text] {
			seen[text] = true
			cases = append(cases, c)
		}
	}
	return cases
}

func (d draw) addTo(in inputs, random *rand.Rand) {
	fields := slices.Sorted(maps.Keys(d.from))
	count := d.least + random.IntN(d.most-d.least+1)
	for _, i := range random.Perm(len(fields))[:count] {
		values := d.from[fields[i]]
		in[d.part+"."+fields[i]] = values[random.IntN(len(values))]
	}
}

// shrink removes inputs from a case for as long as the case still shows a difference.
func shrink(c testCase, differs func(testCase) bool) testCase {
	for _, key := range slices.Sorted(maps.Keys(c.inputs)) {
		smaller := testCase{c.scenario, maps.Clone(c.inputs)}
		delete(smaller.inputs, key)
		if differs(smaller) {
			return shrink(smaller, differs)
		}
	}
	return c
}
