package database

import "testing"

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
	} {
		if got, _ := redact(c.written); got != c.want {
			t.Errorf("redact(%q) = %q, want %q", c.written, got, c.want)
		}
	}
}
