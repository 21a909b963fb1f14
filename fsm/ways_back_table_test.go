package fsm

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"testing"
)

// waysBackRows selects the cases of the contract that the manual shows, by their names.
var waysBackRows = []struct{ change, contractCase string }{
	{"a new token", "CreateToken changes tokens"},
	{"the renewal of a token that survives", "RenewToken changes tokens"},
	{"the end of a credential", "RevokeToken takes tokens"},
	{"a spent budget", "SpendBudget takes token_budgets"},
	{"a lock", "PutLock takes locks"},
	{"a new or edited policy", "PutPolicy changes policies"},
	{"the deletion of a policy", "DeletePolicy takes policies"},
	{"the deletion of a token role", "DeleteRole takes roles"},
	{"the deletion of an offer", "DeleteOffer takes offers"},
	{"the deletion of an engine's role", "Transact takes stored"},
	{"the deletion of a group", "DeleteGroup takes groups"},
	{"a new mount", "EnableMount changes mounts"},
	{"the disabling of a mount", "DisableMount takes mounts"},
	{"a new value of a secret", "WriteSecret changes secrets_and_versions"},
	{"the erasure of a secret", "DeleteSecret changes secrets_and_versions"},
	{"the destruction of a version", "ChangeSecretVersions takes secrets_and_versions"},
	{"a new certificate", "ChangeCertificates changes certificates"},
	{"a new MFA enforcement", "PutMFAEnforcement takes mfa_enforcements.Name"},
	{"a new TOTP secret", "AddMFASecret changes mfa_secrets"},
	{"a rate limit", "PutRateQuota changes rate_quotas"},
	{"a new node", "AnnounceMember changes members"},
	{"an audit device", "EnableAudit changes audit_devices"},
	{"a schedule of snapshots", "PutSchedule changes automatic_snapshots"},
	{"new unseal keys", "PutUnsealKeys changes unseal_keys"},
}

// TestGoldenTableOfWaysBack derives the table of the manual from what TestGoingBackContract verifies.
func TestGoldenTableOfWaysBack(t *testing.T) {
	const page = "../docs/backups.md"
	base, cases := contractCases(t, contractState{contractRegistry.NewMachine().Freeze()})
	m := base.thaw(t)
	kept, whose := map[bool]string{true: "kept", false: "lost"}, map[bool]string{true: "primary", false: "site"}
	table := "| a later change | [point-in-time restore](point-in-time.md) | [restore of a snapshot](backups.md#restore) | " +
		"[promotion](standby.md) |\n|---|---|---|---|\n"
	for _, row := range waysBackRows {
		i := slices.IndexFunc(cases, func(c *contractCase) bool { return c.name() == row.contractCase })
		if i < 0 {
			t.Errorf("the contract has no case %q", row.contractCase)
			continue
		}
		_, side := contractProbe(t, m, cases[i].probe)
		holds := cases[i].holds(contractFate(t, m, cases[i].command()), side)
		table += fmt.Sprintf("| %s | %s | %s | %s |\n",
			row.change, kept[holds[wayMoment]], kept[holds[wayKeepEnded]], whose[holds[wayAtPrimary]])
	}
	text, err := os.ReadFile(page)
	at := regexp.MustCompile(`(?s)<!-- generated: ways back -->\n(.*)<!-- end of ways back -->`).FindSubmatchIndex(text)
	switch {
	case at == nil:
		t.Fatalf("%s has no place for the table: %v", page, err)
	case flag.Lookup("update").Value.String() == "true": // package fsm_test defines the flag
		if err := os.WriteFile(page, slices.Replace(text, at[2], at[3], []byte(table)...), 0o644); err != nil {
			t.Fatal(err)
		}
	case string(text[at[2]:at[3]]) != table:
		t.Errorf("%s is out of date: run scripts/golden. Want\n%s", page, table)
	}
}
