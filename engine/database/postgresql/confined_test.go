package postgresql

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
)

// summary has all that a connection string decides.
func summary(conf *pgxpool.Config) string {
	c := conf.ConnConfig
	text := fmt.Sprintf("%q %q %q %v %v %v %s %s %s %s:%d", c.User, c.Password, c.Database, c.RuntimeParams, c.ConnectTimeout,
		c.ValidateConnect != nil, c.SSLCertMode, c.ChannelBinding, c.RequireAuth, c.Host, c.Port)
	for _, f := range c.Fallbacks {
		text += fmt.Sprintf(" %s:%d", f.Host, f.Port)
	}
	for _, t := range tlsConfigs(&conf.ConnConfig.Config) {
		text += fmt.Sprint(" tls ", t.ServerName, t.InsecureSkipVerify, t.RootCAs != nil)
	}
	return text
}

var connectionStrings = []string{
	"postgresql://u@db.test", "postgres://u:p%27%5C@a.test:1,[::1]:2,b.test/app?sslmode=verify-full&search_path=a%20b+c",
	"postgresql://db.test/?user=u&ssl=true&connect_timeout=2&pool_max_conns=3&target_session_attrs=primary",
	`host=db.test port = 7 user=u password='a b\'c' database=app options=-c\ x sslmode=require application_name=`,
}

// The test only parses, and connects to nothing.
func TestConfinedSettingsIgnoreTheNode(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	want := map[string]string{}
	for _, text := range connectionStrings {
		conf, err := parseConfig(text)
		if err != nil {
			t.Fatal(err)
		}
		want[text] = summary(conf)
	}
	for name, text := range map[string]string{".pgpass": "*:*:*:*:node\n", ".pg_service.conf": "[s]\npassword=node\nrole=node\n"} {
		if err := os.WriteFile(filepath.Join(home, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for name := range strings.FieldsSeq(`HOST PORT DATABASE USER PASSWORD APPNAME CONNECT_TIMEOUT SSLMODE SSLKEY SSLCERT
		SSLCERTMODE SSLSNI SSLROOTCERT SSLPASSWORD SSLNEGOTIATION TARGETSESSIONATTRS TZ OPTIONS MINPROTOCOLVERSION
		MAXPROTOCOLVERSION CHANNELBINDING REQUIREAUTH`) {
		t.Setenv("PG"+name, filepath.Join(home, "missing"))
	}
	t.Setenv("PGSERVICE", "s")
	for _, text := range connectionStrings {
		if conf, err := parseConfined(text); err != nil {
			t.Errorf("%s: %v", text, err)
		} else if got := summary(conf); got != want[text] {
			t.Errorf("%s:\n got %s\nwant %s", text, got, want[text])
		}
	}
}

func TestConfinedSettingsRefuseTheRightsOfTheNode(t *testing.T) {
	for text, want := range map[string]string{
		"postgresql://u@db.test?sslkey=k": "sslkey would use", "host=db.test user=u passfile=p": "passfile would use",
		"postgresql://u@db.test?service=s": "service would use", "postgresql://u@db.test?ssl%6bey=k": "want postgresql://",
		"postgresql://u@/app": "Unix sockets", "postgresql://u@db.test,%2Fsockets/app": "Unix sockets",
		"postgresql://u@db.test?host=/sockets": "Unix sockets", "postgresql://db.test": "needs a user",
		"host=db.test password='secret": "want postgresql://", "host=db.test user=u password=secret port=x": "invalid port",
	} {
		if _, err := parseConfined(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want %q without the password", text, err, want)
		}
	}
}

func FuzzParseSettings(f *testing.F) {
	for _, text := range connectionStrings {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		s, err := parseSettings(text)
		if again, e := parseSettings(s.String()); err == nil && (e != nil || !maps.Equal(again, s)) {
			t.Fatalf("%q is written as %q, which reads as %v, %v", text, s.String(), again, e)
		}
	})
}
