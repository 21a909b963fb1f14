package main

import (
	"regexp"
	"slices"
	"strings"
)

// knownKind is a deliberate difference, which a row of docs/api-differences.md explains.
type knownKind struct {
	row, name  string // row is the text of the first column
	conditions []condition
}

// knownKinds lists the kinds by their section of that page, which is the first word of a step.
var knownKinds = map[string][]knownKind{"pki": knownInPKI, "ssh": knownInSSH, "transit": knownInTransit}

func known(row, name string, conditions ...condition) knownKind {
	return knownKind{row, name, conditions}
}

func (k knownKind) matches(d difference) bool { return allOf(k.conditions...)(d) }

// A condition narrows a known kind. Its patterns are regular expressions that match a whole text.
type condition func(difference) bool

func allOf(conditions ...condition) condition {
	return func(d difference) bool {
		return !slices.ContainsFunc(conditions, func(c condition) bool { return !c(d) })
	}
}

func anyOf(conditions ...condition) condition {
	return func(d difference) bool {
		return slices.ContainsFunc(conditions, func(c condition) bool { return c(d) })
	}
}

func not(c condition) condition { return func(d difference) bool { return !c(d) } }

func whole(pattern string) func(string) bool {
	return regexp.MustCompile("^(?:" + pattern + ")$").MatchString
}

// inStep matches the name of the step without its engine.
func inStep(pattern string) condition {
	matches := whole(`\w+ (?:` + pattern + ")")
	return func(d difference) bool { return matches(d.step) }
}

// inField matches the field and the values of both servers, without the quotes of a string.
func inField(field, grove, peer string) condition {
	isField, isGrove, isPeer := whole(field), whole(grove), whole(peer)
	return func(d difference) bool {
		return isField(d.field) && isGrove(strings.Trim(d.grove, `"`)) && isPeer(strings.Trim(d.peer, `"`))
	}
}

// withInput requires an input whose key and value match.
func withInput(key, value string) condition {
	isKey, isValue := whole(key), whole(value)
	return func(d difference) bool {
		for key := range d.inputs {
			if isKey(key) && isValue(d.inputs.text(key)) {
				return true
			}
		}
		return false
	}
}

func onlyGroveRefuses(reason string) condition {
	return inField("status", "400 .*(?:"+reason+").*", "20[04]")
}
func onlyPeerRefuses(reason string) condition {
	return inField("status", "20[04]", "[45]00 .*(?:"+reason+").*")
}

// peerSays500 matches a refusal by both servers that the peer reports as an error of its own.
var peerSays500 = inField("status", "400.*", "500.*")

// additions is the row of each section for the answers and inputs that only Grove has.
const additions = "further fields and inputs"
