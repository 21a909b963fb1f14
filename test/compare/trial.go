package main

import "time"

// pair holds the answers of both servers to one step.
type pair struct{ grove, peer response }

func (p pair) accepted() bool { return p.grove.accepted() && p.peer.accepted() }

// verdict tells which servers accepted a case.
type verdict int

const (
	bothAccept verdict = iota
	bothRefuse
	groveRefuses
	peerRefuses
	verdictCount
)

func (p pair) verdict() verdict {
	switch {
	case p.accepted():
		return bothAccept
	case p.peer.accepted():
		return groveRefuses
	case p.grove.accepted():
		return peerRefuses
	}
	return bothRefuse
}

// trial is one case while it is played.
type trial struct {
	*session
	inputs      inputs
	start       time.Time
	verdict     verdict // of the first step that a server refused
	differences []difference
	readBack    int // counts the products of the peer that Grove has decrypted or verified
}

// step sends a request to both servers and compares the answers. Of the random fields, only the
// form is compared.
func (t *trial) step(name string, r request, random ...string) pair {
	return t.followUp(name, pair{}, func(response) request { return r }, random...)
}

// followUp is a step whose request depends on each server's own earlier answer.
func (t *trial) followUp(name string, earlier pair, next func(response) request, random ...string) pair {
	answers := pair{t.send(t.grove, next(earlier.grove)), t.send(t.peer, next(earlier.peer))}
	if t.verdict == bothAccept {
		t.verdict = answers.verdict()
	}
	if answers.grove.status != answers.peer.status {
		t.differences = append(t.differences,
			difference{name, "status", answers.grove.outcome(), answers.peer.outcome(), t.inputs})
	}
	refusedBatch := answers.verdict() == bothRefuse && answers.grove.Data != nil && answers.peer.Data != nil
	if answers.accepted() || refusedBatch {
		t.compare(name, describe(answers.grove, random), describe(answers.peer, random))
	}
	return answers
}

func (t *trial) compare(step string, grove, peer facts) {
	// The servers read their clocks at some moments since the start, and round to seconds.
	for _, field := range differingFields(grove, peer, time.Since(t.start)+time.Second) {
		t.differences = append(t.differences, difference{step, field, grove.text(field), peer.text(field), t.inputs})
	}
}
