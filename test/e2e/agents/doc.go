// Package agents plays scenarios with Grove's agent, and with another agent beside it.
//
// A scenario restarts and kills the agent, cuts it off from the server, revokes its credentials and changes
// their roles. A trial is one agent in one scenario. The verdicts rest on the agent's files and on the
// answers of the server, so any binary that reads the configuration of "vault agent" can take part.
// scripts/compare-agents starts the comparison.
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
package agents
