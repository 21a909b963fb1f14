package main

import (
	"os"
	"strings"
	"testing"
)

func TestKnownKindsHaveRowsThatNameTheHarm(t *testing.T) {
	page, err := os.ReadFile("../../docs/api-differences.md")
	if err != nil {
		t.Fatal(err)
	}
	harms := map[[2]string]string{} // by section and subject
	section := ""
	for line := range strings.Lines(string(page)) {
		if title, ok := strings.CutPrefix(line, "## "); ok {
			section = strings.ToLower(strings.TrimSpace(title))
		} else if cells := strings.Split(line, "|"); len(cells) == 6 {
			harms[[2]string{section, strings.TrimSpace(cells[1])}] = strings.TrimSpace(cells[4])
		}
	}
	for section, kinds := range knownKinds {
		if got, want := harms[[2]string{section, "subject"}], "harm prevented"; got != want {
			t.Errorf("%s: the last column is %q, want %q", section, got, want)
		}
		for _, k := range kinds {
			if harms[[2]string{section, k.row}] == "" {
				t.Errorf("%s: the kind %q needs a row %q that names the harm", section, k.name, k.row)
			}
		}
	}
}

func TestKnownKindsDoNotCoverSimilarFaults(t *testing.T) {
	for _, c := range []struct {
		deliberate difference
		fault      string // another answer of Grove
	}{
		{difference{"pki issue", "certificate.names", `"dns:a"`, `"dns:A."`, nil}, `"dns:a dns:b"`},
		{difference{"pki issue", "certificate.names", `"dns:a dns:b"`, `"dns:A dns:b"`, nil}, `"dns:a"`},
		{difference{"pki sign", "certificate.key_usage", `"0x11 for ECDSA"`, `"0x15 for ECDSA"`, nil}, `"0x31 for ECDSA"`},
		{difference{"pki sign", "certificate.key_usage", `"0x5 for RSA"`, `"0x15 for RSA"`, nil}, `"0x1 for RSA"`},
		{difference{"pki sign", "expiration", `"2030"`, `"2031"`, inputs{"request.not_after": "+9000h"}}, `"2032"`},
		{difference{"pki revoke", "status", "400 wrong key", "500 wrong key", nil}, "200"},
		{difference{"ssh sign", "signed_key.extensions", `{"permit-pty":""}`, `{"permit-pty":"yes"}`, nil}, `{}`},
		{difference{
			"ssh sign", "signed_key.critical_options", `{"a":"1","b":"2"}`, `{"b":"2"}`,
			inputs{"role.default_critical_options": object{"a": "1"}},
		}, `{"a":"1"}`},
		{difference{"transit verify of the peer's", "batch_results.0.valid", "false", absent, nil}, "true"},
	} {
		d := c.deliberate
		if !kindOf(d).known {
			t.Errorf("%v is unknown, want a known kind", d)
		}
		if d.grove = c.fault; kindOf(d).known {
			t.Errorf("%v is known as %q, want an unknown kind", d, kindOf(d).name)
		}
	}
}

func TestGraveDifferencesAreUnknownWithAllInputs(t *testing.T) {
	for _, c := range generate(scenarios, 1, 200) {
		for _, d := range []difference{
			{"pki sign", "status", "200", "400 common name example.net not allowed by this role", c.inputs},
			{"pki sign", "status", "400 a new reason", "200", c.inputs},
			{"ssh sign", "signed_key.principals", `["root"]`, `["alice"]`, c.inputs},
			{"transit decrypt of the peer's", "status", "400", "200", c.inputs},
			{"transit verify of the peer's", "valid", "false", "true", c.inputs},
		} {
			if k := kindOf(d); k.known {
				t.Errorf("%v is known as %q, want an unknown kind", d, k.name)
			}
		}
	}
}
