package database

import (
	"testing"

	"github.com/tokengrove/grove/engine"
)

func TestReadsHidePasswords(t *testing.T) {
	for _, c := range []struct{ written, want string }{
		{"postgres://u:p%40w@db:5432/app", "postgres://u:*****@db:5432/app"},
		{"postgres://{{username}}:pw@db/app", "postgres://{{username}}:*****@db/app"},
		{"postgres://db/app?password=pw&sslmode=require", "postgres://db/app?password=*****&sslmode=require"},
		{"host=db password='p w' user=u", "host=db password=***** user=u"},
		{"u:p@w@tcp(db:3306)/", "u:*****@tcp(db:3306)/"},
		{"postgres://{{username}}:{{password}}@/app", "postgres://{{username}}:{{password}}@/app"},
		{"host=db password='{{password}}'", "host=db password='{{password}}'"},
		{"postgres://u@db:5432/app", "postgres://u@db:5432/app"},
		{"{{username}}:{{password}}@tcp(db:3306)/?tls=true", "{{username}}:{{password}}@tcp(db:3306)/?tls=true"},
		{"mysql://{{username}}:{{password}}@tcp(db)/", "mysql://{{username}}:{{password}}@tcp(db)/"},
		{"u@tcp(db:3306)/", "u@tcp(db:3306)/"},
		{"u://a:b@tcp(db)/", "u:*****@tcp(db)/"},
	} {
		if got, _ := redact(c.written); got != c.want {
			t.Errorf("redact(%q) = %q, want %q", c.written, got, c.want)
		}
	}
}

func TestEveryPasswordOfADSNIsFound(t *testing.T) {
	for _, user := range []string{"u", "{{username}}", "u@server", "a b/c"} {
		for _, password := range []string{"p", "a@b", "a:b", "a/b", "/", "/a", "a?password=b&c", "a@/b", "a@tcp(b)/c", "a\nb", "%zz"} {
			for _, rest := range []string{"@tcp(db:3306)/", "@(db)/app?tls=true", "@unix(/run/s)/app", "@/my-app?tls=true", "@tcp/app"} {
				dsn := user + ":" + password + rest
				if got, want := maskPasswords(dsn), user+":*****"+rest; got != want {
					t.Errorf("maskPasswords(%q) = %q, want %q", dsn, got, want)
				}
			}
		}
	}
}

func TestWritingBackAReadKeepsThePassword(t *testing.T) {
	for _, url := range []string{"u:p@:/?w@tcp(db)/app", "postgres://u:pw@db/app", "host=db password=pw dbname=app"} {
		a := &account{}
		write := func(text string) error {
			rq := &engine.Request{Values: engine.Values{"connection_url": text}}
			return a.updateValues(rq, engine.Fields{"connection_url": engine.Text})
		}
		for _, text := range []string{url, maskPasswords(url)} {
			if err := write(text); err != nil {
				t.Fatal(err)
			}
		}
		if err := write(maskPasswords(url) + "2"); !isInvalid(err) {
			t.Errorf("%s: got %v for a changed URL with the mask, want a refusal", url, err)
		}
		if v, _ := a.decode(engine.Fields{"connection_url": engine.Text}); v.Text("connection_url") != url {
			t.Errorf("got %q, want %q", v.Text("connection_url"), url)
		}
	}
}

func TestPasswordInADSNWaitsForTheUpgrade(t *testing.T) {
	for url, wantRefusal := range map[string]bool{
		"u:secret@(db:3306)/": true, "u:secret@tcp/app": true,
		"{{username}}:{{password}}@tcp(db:3306)/": false, "postgres://u:secret@db/app": false, "postgres://u:secret@/app": false,
	} {
		rq := &engine.Request{Values: engine.Values{"connection_url": url}}
		rq.SupportsVersion = func(version uint32) bool { return version < dsnPasswordVersion }
		if err := checkDSNPassword(rq); (err != nil) != wantRefusal {
			t.Errorf("%s: got %v, want a refusal: %t", url, err, wantRefusal)
		}
	}
}
