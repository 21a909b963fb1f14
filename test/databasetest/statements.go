package databasetest

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/fsm"
)

// testBlankStatements checks that blank statements select the plugin's defaults.
func (k *Kind) testBlankStatements(t *testing.T, db database.Database) {
	for i, blank := range [][]string{{""}, {" \n", ";"}, {"-- none"}, {"[]"}} {
		u := User(fmt.Sprintf("blank%d", i))
		if err := db.Create(t.Context(), u, append([]string{""}, k.Create...)); err != nil {
			t.Fatal(err)
		}
		if err := db.SetPassword(t.Context(), u.Name, changedPassword, blank); err != nil {
			t.Errorf("setting a password with %q: %v", blank, err)
		}
		if _, err := k.Login(t, u.Name, changedPassword); err != nil {
			t.Errorf("logging in after a rotation with %q: %v", blank, err)
		}
		if err := db.Drop(t.Context(), u.Name, blank); err != nil {
			t.Errorf("dropping with %q: %v", blank, err)
		}
		if _, err := k.Login(t, u.Name, changedPassword); err == nil {
			t.Errorf("the user can log in after a revocation with %q", blank)
		}
	}
}

// testStatementForms creates a user with each form in which clients send SQL.
func (k *Kind) testStatementForms(t *testing.T, db database.Database) {
	sql := strings.Join(k.Create, ";")
	single := strings.Split(strings.TrimSuffix(sql, ";"), ";")
	list, err := json.Marshal(single)
	if err != nil {
		t.Fatal(err)
	}
	for name, statements := range map[string][]string{
		"base64":      {base64.StdEncoding.EncodeToString([]byte(sql))},
		"json":        {string(list)},
		"base64json":  {base64.StdEncoding.EncodeToString(list)},
		"comment":     append([]string{single[0] + " -- one per lease"}, single[1:]...),
		"lastcomment": {sql + "; -- the end"},
		"windows":     {"\ufeff" + strings.Join(single, ";\r\n") + ";\r\n"},
	} {
		u := User("form" + name)
		if err := db.Create(t.Context(), u, statements); err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		s, err := k.Login(t, u.Name, u.Password)
		if err == nil {
			err = s.Read()
		}
		if err != nil {
			t.Errorf("%s: reading as the user: %v", name, err)
		}
		Refused(t, db.SetPassword(t.Context(), u.Name, changedPassword, []string{"SELECT 1"}), fsm.Invalid,
			"do not contain {{password}}")
	}
}

// testConnectionCounts checks that Vault's values of max_open_connections give a working handle.
func (k *Kind) testConnectionCounts(t *testing.T) {
	for _, n := range []int64{-1, 100, 1 << 40} {
		v := k.Values(k.At.Host, k.At.Port)
		v["max_open_connections"] = n
		db, err := k.Plugin.Open(&database.Connection{Username: k.At.Username, Password: k.At.Password, Values: v})
		if err != nil {
			t.Errorf("opening with %d connections: %v", n, err)
			continue
		}
		if err := db.Ping(t.Context()); err != nil {
			t.Errorf("with %d connections: %v", n, err)
		}
		db.Close()
	}
}
