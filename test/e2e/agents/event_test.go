package agents

import (
	"fmt"
	"syscall"
	"time"
)

// event happens to all trials of a scenario at the same moment.
type event struct {
	at time.Duration // since the start of the scenario
	action
}

// action is the part of an event that does not depend on its time.
type action struct {
	text string
	// apply returns when the action is over.
	apply func(*trial)
}

// restart ends the agent with SIGTERM, and starts it again after downtime.
func restart(downtime time.Duration) action {
	return interruption("restart", syscall.SIGTERM, downtime)
}

// kill is restart with SIGKILL.
func kill(downtime time.Duration) action { return interruption("kill", syscall.SIGKILL, downtime) }

func interruption(name string, signal syscall.Signal, downtime time.Duration) action {
	return action{fmt.Sprintf("%s for %s", name, downtime), func(tr *trial) {
		defer tr.disturb()()
		over := time.After(downtime)
		tr.stopAgent(signal)
		<-over
		tr.startAgent()
	}}
}

// outage cuts the agent off from the server.
func outage(kind outageKind, length time.Duration) action {
	return action{fmt.Sprintf("%s outage for %s", kind, length), func(tr *trial) {
		defer tr.disturb()()
		tr.forwarder.fail(kind, time.After(length))
	}}
}

// revoke revokes the credential that is in its file.
func revoke(c *credential) action {
	return action{"revoke " + c.name, func(tr *trial) {
		tr.write(c.revokePath, map[string]any{c.revokeField: tr.read(c.name)})
	}}
}

// changeRole gives the role of a credential other lifetimes.
func changeRole(c *credential, t terms) action {
	return action{fmt.Sprintf("change %s to %s", c.name, t), func(tr *trial) { tr.writeRole(c, t) }}
}
