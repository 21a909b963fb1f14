// Package phase records where the time of a request goes. A request carries a Timeline in its context, and
// each place that can make it wait marks that wait:
//
//	defer phase.Begin(ctx, phase.Outside).End()
//
// Contract: each moment counts for one phase. A wait inside another one is subtracted from the outer one, and
// the time outside of all waits is Work. Without a Timeline in the context, nothing is recorded. A wait of a request
// that is not traced allocates nothing, unless it is long. No text that a client has sent may enter this package,
// because logs and spans show all that it holds.
//
// # Decisions
//
// A request's Timeline is also its context, so timing adds no allocation. Spans go through an
// interface, so only cmd links the SDK of OpenTelemetry.
package phase

// Kind is a phase. Its name is a public interface, and its number is not.
type Kind int

// The phases, which descriptions explains.
const (
	Queue Kind = iota
	ReadIndex
	CatchUp
	Forward
	Commit
	Disk
	Outside
	Audit
	Client
	Work

	// Count is the number of phases.
	Count = int(iota)
)

var descriptions = [Count]struct{ name, meaning string }{
	Queue:     {"queue", "waiting for its turn at a busy node"},
	ReadIndex: {"read_index", "asking the leader for the latest index, over the links between the nodes"},
	CatchUp:   {"catch_up", "waiting for its node to store and apply the log"},
	Forward:   {"forward", "finding the leader, and crossing the link to it"},
	Commit:    {"commit", "waiting for the links and the disks of the followers"},
	Disk:      {"disk", "waiting for the leader's disk"},
	Outside:   {"outside", "waiting for the database, directory or other system of a mount"},
	Audit:     {"audit", "waiting for an audit device"},
	Client:    {"client", "receiving the body from its client, or sending the response"},
	Work:      {"work", "computing, or waiting for a processor"},
}

// String returns the name in logs, metrics and spans.
func (k Kind) String() string { return descriptions[k].name }

// Meaning says what a request does in the phase with that name.
func Meaning(name string) string {
	for _, d := range descriptions {
		if d.name == name {
			return d.meaning
		}
	}
	return "in a phase of a later release"
}
