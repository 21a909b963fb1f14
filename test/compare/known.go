package main

type knownKind struct {
	section, row, name string
	matches            func(difference) bool
}

var knownKinds []knownKind
