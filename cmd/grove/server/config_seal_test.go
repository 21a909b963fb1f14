package server

import (
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

const staticOptions = `current_key_id = "a" current_key = "0123456789abcdef0123456789abcdef"`

func TestSealBlocks(t *testing.T) {
	t.Parallel()
	static := `seal "static" { ` + staticOptions + " }\n"
	for name, c := range map[string]struct {
		text      string
		variables map[string]string
		active    string
		unusable  string
	}{
		"none":          {text: `seal "shamir" { disabled = true }`},
		"beside shamir": {text: static + `seal "shamir" {}`, active: "static"},
		"HCL":           {text: static, active: "static"},
		"JSON":          {text: `{"seal": [{"transit": {"address": "http://127.0.0.1:1", "key_name": "k", "mount_path": "m", "tls_skip_verify": true}}]}`, active: "transit"},
		"migration":     {text: static + `seal "pkcs11" { slot = 1 disabled = true }`, active: "static"},
		"two active":    {text: static + static, active: "static", unusable: "only one seal can be active"},
		"unknown type":  {text: `seal "pkcs11" { slot = 1 }`, unusable: "want one of awskms"},
		"misspelt":      {text: `seal "static" { disable = true ` + staticOptions + ` }`, unusable: `b.hcl:1:17: unknown option "disable" in seal "static"`},
		"no block":      {text: `seal = "transit"`, unusable: "want a block"},
		"variables":     {variables: map[string]string{"VAULT_SEAL_TYPE": "static", "BAO_STATIC_SEAL_CURRENT_KEY_ID": "a", "BAO_STATIC_SEAL_CURRENT_KEY": strings.Repeat("a", 64)}, active: "static"},
		"only the type": {variables: map[string]string{"VAULT_SEAL_TYPE": "transit"}, unusable: "address is required"},
	} {
		dir := cmdtest.WriteFiles(t, map[string]string{"a.hcl": cmdtest.PlainListener + cmdtest.RaftStorage, "b.hcl": c.text})
		got, _, err := loadConfig([]string{dir}, cmdtest.Env(c.variables))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		active, err := got.Seal.keeper().Type(), got.Seal.validate()
		if active != c.active || (err == nil) != (c.unusable == "") || !strings.Contains(fmt.Sprint(err), c.unusable) {
			t.Errorf("%s: got the seal %q and %v, want %q and %q", name, active, err, c.active, c.unusable)
		}
		if reveals := strings.Contains(got.describeDisk(), "reveals every stored secret"); reveals != (active == "") {
			t.Errorf("%s: got the note %q for the seal %q", name, got.describeDisk(), active)
		}
	}
}

func TestUnusableSealStopsAllButMembersWithoutASeal(t *testing.T) {
	t.Parallel()
	dir := cmdtest.WriteFiles(t, map[string]string{"a.hcl": cmdtest.PlainListener + cmdtest.RaftStorage + `seal "pkcs11" {}`})
	c, _, err := loadConfig([]string{dir}, cmdtest.Env(nil))
	if err != nil {
		t.Fatal(err)
	}
	for name, node := range map[string]struct {
		files  map[string]string
		starts bool
	}{
		"new":      {nil, false},
		"in clear": {map[string]string{"credentials.json": `{"format_version": 1}`}, true},
		"sealed":   {map[string]string{"credentials.json": `{"format_version": 2, "seal": {"type": "transit"}}`}, false},
	} {
		if err := c.Seal.check(cmdtest.WriteFiles(t, node.files)); (err == nil) != node.starts {
			t.Errorf("%s: got %v, want a start: %t", name, err, node.starts)
		}
	}
}

func TestConfigurationNeedsTheSealOfItsDataDirectory(t *testing.T) {
	t.Parallel()
	data := cmdtest.WriteFiles(t, map[string]string{"credentials.json": `{"format_version": 2, "seal": {"type": "static"}}`})
	for block, valid := range map[string]bool{
		``: false,
		`seal "static" { ` + staticOptions + ` }`:                 true,
		`seal "static" { disabled = true ` + staticOptions + ` }`: true,
	} {
		dir := cmdtest.WriteFiles(t, map[string]string{"a.hcl": cmdtest.PlainListener + cmdtest.RaftStorage + block})
		c, _, err := loadConfig([]string{dir}, cmdtest.Env(nil))
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Seal.checkStored(data); (err == nil) != valid {
			t.Errorf("%q: got %v, want it valid: %t", block, err, valid)
		}
	}
}

func TestDataDirectoryDecidesTheImpliedSeal(t *testing.T) {
	t.Parallel()
	const (
		member  = `{"format_version": 1, "node_id": "n", "cluster_id": "c"}`
		inClear = `{"format_version": 1}`
		shamir  = `{"format_version": 2, "seal": {"type": "shamir"}}`
		static  = `{"format_version": 2, "seal": {"type": "static"}}`
		former  = `{"format_version": 2, "seal": {"type": "static"}, "former_seals": [{"type": "shamir"}]}`
	)
	disabled := `seal "static" { disabled = true ` + staticOptions + ` }`
	for name, c := range map[string]struct {
		identity, credentials, block  string
		wantsKeys, undecided, refused bool
	}{
		"new":                          {wantsKeys: true, undecided: true},
		"new with a disabled service":  {block: disabled, wantsKeys: true, undecided: true},
		"interrupted init":             {identity: member, wantsKeys: true, undecided: true},
		"interrupted join":             {credentials: inClear, wantsKeys: true, undecided: true},
		"member in clear":              {identity: member, credentials: inClear, undecided: true},
		"member with unseal keys":      {identity: member, credentials: shamir, wantsKeys: true},
		"member with a missing block":  {identity: member, credentials: static, refused: true},
		"member with a disabled block": {identity: member, credentials: static, block: disabled, wantsKeys: true},
		"member after a wrong block":   {identity: member, credentials: former, wantsKeys: true},
	} {
		files := map[string]string{"grove.json": c.identity, "credentials.json": c.credentials}
		maps.DeleteFunc(files, func(_, content string) bool { return content == "" })
		data := cmdtest.WriteFiles(t, files)
		got, _, err := loadText(t, cmdtest.PlainListener+fmt.Sprintf("storage \"raft\" { path = %q }\n", data)+c.block, nil)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		wantsKeys, undecided, err := got.Seal.wantsUnsealKeys(), got.Seal.keeper().IsUndecided(), got.Seal.checkStored(data)
		if wantsKeys != c.wantsKeys || undecided != c.undecided || (err != nil) != c.refused {
			t.Errorf("%s: got unseal keys %t, undecided %t and %v, want %t, %t and a refusal: %t",
				name, wantsKeys, undecided, err, c.wantsKeys, c.undecided, c.refused)
		}
	}
}

// TestHalfRotatedStaticKeyCanBeTakenBack starts a node with a new key and the previous one, and then as before.
func TestHalfRotatedStaticKeyCanBeTakenBack(t *testing.T) {
	t.Parallel()
	old, next := strings.Repeat("5e", 32), strings.Repeat("7c", 32)
	before := `current_key_id = "a" current_key = "` + old + `"`
	rotated := `current_key_id = "b" current_key = "` + next + `"`
	data := t.TempDir()
	credentials, err := pki.Bootstrap(rand.Reader, pki.Name{Cluster: "c", Node: "n"}, time.Now(), seal.Key{})
	if err != nil {
		t.Fatal(err)
	}
	for _, options := range []string{before, rotated + ` previous_key_id = "a" previous_key = "` + old + `"`, before, rotated} {
		dir := cmdtest.WriteFiles(t, map[string]string{
			"a.hcl": cmdtest.PlainListener + cmdtest.RaftStorage + `seal "static" { ` + options + ` }`,
		})
		c, _, err := loadConfig([]string{dir}, cmdtest.Env(nil))
		if err != nil {
			t.Fatal(err)
		}
		keeper := c.Seal.keeper()
		_, err = pki.Open(t.Context(), data, keeper)
		if err = errors.Join(err, keeper.Renew(t.Context()), credentials.SaveSealed(data, keeper)); err != nil {
			t.Fatalf("%s: got %v, want a start", options, err)
		}
	}
}
