package main

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"
)

// absent stands for a field that an answer lacks.
const absent = "absent"

// facts are the comparable properties of an answer, by paths such as "certificate.subject".
type facts map[string]any

func (f facts) text(field string) string {
	value, ok := f[field]
	if !ok {
		return absent
	}
	return encode(value)
}

// differingFields returns the sorted fields that differ. Times may differ by the tolerance. If one
// side lacks a whole object, the fields inside of it are left out.
func differingFields(a, b facts, tolerance time.Duration) []string {
	all := maps.Clone(a)
	maps.Copy(all, b)
	var fields []string
	for _, field := range slices.Sorted(maps.Keys(all)) {
		if dot := strings.LastIndex(field, "."); dot > 0 && (a[field[:dot]] == nil) != (b[field[:dot]] == nil) {
			continue
		}
		timeA, isTimeA := a[field].(time.Time)
		timeB, isTimeB := b[field].(time.Time)
		if isTimeA && isTimeB && timeA.Sub(timeB).Abs() <= tolerance {
			continue
		}
		if a.text(field) != b.text(field) {
			fields = append(fields, field)
		}
	}
	return fields
}

// describe returns the facts of an answer. Warnings and the wording of errors are no facts.
func describe(r response, random []string) facts {
	f := facts{"lease": r.LeaseID != "", "renewable": r.Renewable}
	for name, value := range r.Data {
		f.add(name, value, random)
	}
	if r.text("signed_key") != "" {
		f.addSSH(r)
	} else {
		f.addX509(r)
	}
	return f
}

func (f facts) add(path string, value any, random []string) {
	name := path[strings.LastIndex(path, ".")+1:]
	f[path] = value
	switch value := value.(type) {
	case object:
		f[path] = "object"
		for name, inner := range value {
			f.add(path+"."+name, inner, random)
		}
	case []any:
		if name == "batch_results" {
			f[path] = len(value)
			for i, item := range value {
				f.add(fmt.Sprint(path, ".", i), item, random)
			}
		}
	case float64:
		if value > 1e9 { // no count or duration of a case is as large
			f[path] = time.Unix(int64(value), 0).UTC()
		}
	case string:
		if moment, err := time.Parse(time.RFC3339, value); err == nil {
			f[path], f[path+".form"] = moment.UTC(), "RFC 3339"
		} else if name == "error" || slices.Contains(random, name) {
			f[path] = formOf(value)
		}
	}
}

var (
	versionPrefix = regexp.MustCompile(`^vault:v\d+:`)
	uuidForm      = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)
	serialForm    = regexp.MustCompile(`^[0-9a-f]{2}(:[0-9a-f]{2})+$`)
)

// formOf returns what remains of a random value when it is drawn again.
func formOf(value string) string {
	switch {
	case value == "":
		return ""
	case uuidForm.MatchString(value):
		return "UUID"
	case serialForm.MatchString(value):
		return "serial number"
	}
	return versionPrefix.FindString(value) + "text"
}
