package cli

import (
	"strings"
	"testing"
)

func TestUndoDoesNotLetAnEntityWorkThatACommandMayHaveMissed(t *testing.T) {
	t.Parallel()
	l := newArchiveLab(t)
	l.run("identity entity create bob")
	amy := l.run("identity entity create amy -field=id")
	l.run("identity group create staff")
	for _, c := range []struct {
		command  string
		disabled bool
	}{
		{"entity read amy", false},
		{"offboard amy -dry-run", false},
		{"disable carol", false},
		{"offboard amy -disable -yes", true},
		{"disable amy", true},
		{"entity delete " + amy, true},
		{"group add staff bob", true},
		{"group remove staff amy", true},
		{"group remove staff " + amy, true},
	} {
		l.run("identity enable amy")
		l.run("identity group add staff amy")
		vars := map[string]string{"VAULT_ADDR": l.addr, "VAULT_TOKEN": l.root}
		words := strings.Fields(runCLI(t.Context(), vars, "", "identity", "entity", "delete", "amy").errOut)
		runCLI(t.Context(), vars, "", strings.Fields("identity "+c.command)...)
		undo := runCLI(t.Context(), vars, "", "undo", words[len(words)-1])
		if disabled := l.run("identity entity read amy -field=disabled") == "true"; disabled != c.disabled || (undo.code == 2) != c.disabled {
			t.Errorf("after %s: got disabled %v and %+v, want disabled and the code 2: %v", c.command, disabled, undo, c.disabled)
		}
	}
}
