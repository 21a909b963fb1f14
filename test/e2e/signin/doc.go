// Package signin tests the OIDC provider and consents on three processes: with Apache and the programs
// of test/relying in Chromium, and with codes through races, failovers and the ways back.
package signin
