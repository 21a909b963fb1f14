package diagnoseapi

import (
	"fmt"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/diagnosis"
)

// issuerNotice is the time before its end from which an issuer is reported. A short-lived one is reported in
// the last third of its life.
const issuerNotice = 30 * 24 * time.Hour

func checkMemory(f *facts) []diagnosis.Finding {
	m := f.memory
	if m.Level() == fsm.MemoryOK {
		return nil
	}
	found := diagnosis.Finding{
		Severity:    diagnosis.Warning,
		Problem:     fmt.Sprintf("The cluster uses %d%% of its memory budget of %s.", m.Percent(), fsm.FormatBytes(m.Limit())),
		Consequence: "A full cluster refuses new tokens and secrets.",
		Advice:      "Give the nodes more memory, or find out what uses it and delete that.",
		Commands:    []string{"grove read sys/grove/memory"},
	}
	if m.Level() == fsm.MemoryFull {
		found.Severity = diagnosis.Critical
	}
	if m.Configured != 0 && m.Configured < m.Automatic {
		found.Advice = "Raise the budget to what the memory of the nodes supports."
		found.Commands = []string{"grove write sys/grove/memory budget=auto"}
	}
	return []diagnosis.Finding{found}
}

func checkRootTokens(f *facts) []diagnosis.Finding {
	if f.rootTokens == 0 {
		return nil
	}
	problem := "A root token is alive."
	if f.rootTokens > 1 {
		problem = fmt.Sprintf("%d root tokens are alive.", f.rootTokens)
	}
	return []diagnosis.Finding{{
		Severity:    diagnosis.Warning,
		Problem:     problem,
		Consequence: "Its holder may do everything, without a login or a second factor.",
		Advice: "Give administrators a login, and replace the tokens that would end with each root token. " +
			"Then repeat the last command without -dry-run.",
		Commands: []string{"grove token list -filter='" + rootFilter + "'", "grove token revoke -dry-run -accessor ACCESSOR"},
	}}
}

func checkRevocations(f *facts) (found []diagnosis.Finding) {
	add := func(severity diagnosis.Severity, state string, count int) {
		if count > 0 {
			found = append(found, diagnosis.Finding{
				Severity:    severity,
				Problem:     fmt.Sprintf("Revocations of leases have failed (%d %s).", count, state),
				Consequence: "Their database users or other resources still exist.",
				Advice:      "Read the errors, remove their cause, and retry each revocation.",
				Commands: []string{
					"grove read -format=json sys/grove/revocations state=" + state,
					"grove write -f sys/grove/revocations/LEASE_ID/retry",
				},
			})
		}
	}
	const takeOver = "grove operator take-over"
	switch {
	case f.rehearsal: // it parks the revocations of all restored leases
		found = append(found, diagnosis.Finding{
			Severity:    diagnosis.Warning,
			Problem:     fmt.Sprintf("This cluster is a rehearsal (%d revocations are parked).", f.metrics.Revocations.Parked),
			Consequence: "It ends no restored lease, rotates no database password, sends no notice and runs no plugin.",
			Advice:      "If this cluster must replace the original, stop that for good, and take over.",
			Commands:    []string{takeOver},
		})
	case f.isCopy:
		found = append(found, diagnosis.Finding{
			Severity: diagnosis.Warning,
			Problem: fmt.Sprintf("This cluster is a restored copy of another one (%d revocations are held for that).",
				f.metrics.Revocations.Held),
			Consequence: "Restored database users stay until their maximum TTL. It rotates no restored password, " +
				"sends no notice and serves no secrets plugin.",
			Advice:   "If this cluster must replace the original, stop that for good, and take over.",
			Commands: []string{takeOver},
		})
	}
	if !f.rehearsal {
		add(diagnosis.Critical, "parked", f.metrics.Revocations.Parked-f.metrics.Revocations.Held)
	}
	add(diagnosis.Warning, "retrying", f.metrics.Revocations.Retrying)
	for _, right := range f.missingRights {
		found = append(found, diagnosis.Finding{
			Severity:    diagnosis.Warning,
			Problem:     fmt.Sprintf("The connection %s lacks a right. %s.", right.path, right.text),
			Consequence: "Revocations may fail, or leave sessions open.",
			Advice:      "Grant the right in the database. Then write the connection, which checks its rights again.",
			Commands:    []string{"grove write " + right.path + " verify_connection=true"},
		})
	}
	return found
}

func checkIssuers(f *facts) (found []diagnosis.Finding) {
	for _, i := range f.issuers {
		c, now := i.certificate, f.calendar.Time(f.now)
		if c.NotAfter.Sub(now) >= min(issuerNotice, c.NotAfter.Sub(c.NotBefore)/3) {
			continue
		}
		e := diagnosis.Expiry(fmt.Sprintf("The issuer %.64q of %s", c.Subject.CommonName, i.mount), c.NotAfter, now)
		e.Consequence = "An expired authority issues nothing, and clients refuse all certificates below it."
		e.Advice = "Create the next issuer. When clients trust it, let it replace this one as the default and in roles. " +
			"Then patch this one with usage=crl-signing,ocsp-signing, which ends its issuing."
		e.Commands = []string{
			"grove read " + diagnosis.ShellWord(i.mount+"config/issuers"),
			"grove read " + diagnosis.ShellWord(i.mount+"issuer/"+i.id),
		}
		found = append(found, e)
	}
	return append(found, checkIssuerUsages(f)...)
}
