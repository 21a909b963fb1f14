// Package agents plays scenarios with Grove's agent, and with another agent beside it.
//
// A scenario restarts and kills the agent, cuts it off from the server, revokes its credentials and changes
// their roles. A trial is one agent in one scenario. The verdicts rest on the agent's files and on the
// answers of the server, so any binary that reads the configuration of "vault agent" can take part.
//
//	compare_test.go      the seeded scenarios, and the flags
//	rules_test.go        short scenarios with exact counts, for CI
//	scenario_test.go     the scenario of a seed
//	credential_test.go   the kinds of credentials, with their roles, templates and checks
//	event_test.go        the kinds of events
//	trial_test.go        the roles, files and process of one agent
//	play_test.go         the course of a scenario
//	forwarder_test.go    the way to the server, which counts its answers and has outages
//	record_test.go       the samples of a file, and the dead time that follows from them
//	report_test.go       the verdicts and the table
//
// # A comparison
//
// scripts/compare-agents runs Grove's agent and a peer through 30 seeded scenarios of ten TTLs. A
// TTL is 12 to 24 seconds, and all scenarios run at once against one Grove server, so a run takes
// under five minutes. It needs Redis.
//
//	scripts/compare-agents -peer ./bao -out agent-logs
//
// Both agents get the same configuration, and the same events at the same moments. Each has its own
// roles, and its own forwarder to the server. -seed repeats one scenario, though not the jitter of
// the agents. -subject judges another agent, such as an earlier release. -out keeps a log for each
// agent, with its requests, the events and the deaths.
//
// A seed chooses:
//   - The cache: none, one in memory, or a persistent one.
//   - Two credentials besides the token in the sink: Redis users and child tokens, from a template
//     or from the listener's cache; certificates, tied or not; identity tokens.
//   - Four events: SIGTERM or SIGKILL and a new start; an outage that closes connections or is
//     silent; the revocation of the token or of a lease; a shorter or longer TTL and maximum in a
//     role.
//
// # The report
//
// The table has a row for each file, and one for the sum of a scenario. Logins and issued
// credentials are the server's successful answers. Four times a second, the server says whether the
// credential in each file is alive. For the listener, an application asks twice a second and writes
// the file. The dead seconds lie within the printed ±, which is half the gap between two samples
// for each death and each replacement. A death that is shorter than that gap may go unseen. The
// delays are the dead seconds in which the agent ran and could reach the server.
//
// A run fails in these cases:
//   - The subject has more dead seconds than the peer in a scenario. The least that its samples
//     allow exceeds the most that the peer's allow. The table also marks smaller excesses, and
//     those of single files.
//   - The subject leaves a dead credential for over 30 seconds. The time starts again after an
//     outage or a downtime. The longest gap between samples is added to the bound.
//   - An agent ends by itself.
//
// Agents renew at random moments, and the last renewal decides how soon a credential dies in an
// outage. The same binary on both sides therefore differs by several seconds, and fails in about a
// third of the scenarios. Read the logs of a failed seed, and repeat it.
//
// # Limits
//
// CI has no peer. It plays two seeds with TTLs of four seconds, and the scenarios in rules_test.go,
// whose counts follow from the manual. It does not judge those counts if the machine has stalled
// for over 1.5 seconds, and reports a skipped test. The scenarios have one node, AppRole logins and
// no "exec", and revoke no certificate by its serial number.
package agents
