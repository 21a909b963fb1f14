package database

import (
	"crypto/rand"
	"regexp"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
)

// Usernames follow the connection's template. Templates that risk duplicates are rejected.
func TestUsernameTemplate(t *testing.T) {
	w := newTestMount(t)
	const usual = `{{ printf "v-%s-%s-%s-%s" (.DisplayName | truncate 8) (.RoleName | truncate 8) (random 20) (unix_time) | truncate 40 }}`
	for text, want := range map[string]string{
		usual:        `^v--r-[0-9A-Za-z]{20}-1800000000$`,
		`v-{{uuid}}`: `^v-[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`,
		`{{uuid | replace "-" "" | truncate 12}}`:                               `^[0-9a-f]{12}$`,
		`{{random 20 | sha256 | truncate 16}}`:                                  `^[0-9a-f]{16}$`,
		`{{if glob "r*" .RoleName}}a{{else}}b{{end}}{{random 8}}`:               `^a[0-9A-Za-z]{8}$`,
		`{{hex "a"}}{{decode_hex "62"}}{{decode_base64 "Yw=="}}{{random 8}}`:    `^61bc[0-9A-Za-z]{8}$`,
		`app_{{.RoleName}}_{{random 8}}`:                                        `^app_r_[0-9A-Za-z]{8}$`,
		`{{random 10 | uppercase}}{{"A" | lowercase}}{{replace "a" "b" "aa"}}`:  `^[0-9A-Z]{10}abb$`,
		`{{random 9}}{{timestamp "2006"}}{{truncate_sha256 10 "0123456789ab"}}`: `^[0-9A-Za-z]{9}202701[0-9a-f]{8}$`,
	} {
		w.Write("config/main", engine.Values{"username_template": text})
		got, _ := w.Must(engine.Read, "creds/r", nil)["username"].(string)
		if !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%s: got %q, want %s", text, got, want)
		}
		details, _ := w.Must(engine.Read, "config/main", nil)["connection_details"].(map[string]any)
		w.Is(details, "username_template", text)
	}
	for text, v := range map[string]string{
		"random characters":    `v-{{.RoleName}}`,
		"have 0 random":        `{{ printf "%s-%s" .RoleName (random 20) | truncate 20 }}`,
		"is not supported":     `{{range 1000000000}}{{random 20}}{{end}}`,
		"have 1 random":        `{{random 1 | sha256}}`,
		"use only text":        `{{if true}}{{range 1000000000}}{{end}}{{end}}{{random 20}}`,
		"the result has":       `{{random 100` + strings.Repeat(` | replace "" "xxxxxxxx"`, 30) + `}}`,
		"nested templates":     `{{define "a"}}{{end}}{{random 20}}`,
		"width is too large":   `{{printf "%1000s" (random 20)}}`,
		"want 1 to 100":        `{{random 1000}}`,
		"not defined":          `{{randm 20}}`,
		"can't evaluate field": `{{.Name}}{{random 20}}`,
		"quotes":               `'{{random 20}}`,
	} {
		w.Refused(fsm.Invalid, text, engine.Write, "config/main", engine.Values{"username_template": v})
	}
	w.Write("config/main", engine.Values{"username_template": `{{random 60}}`})
	w.Refused(fsm.Invalid, "the database allows 40", engine.Read, "creds/r", nil)
	w.Write("config/main", engine.Values{"username_template": ""})
	w.Must(engine.Read, "creds/r", nil)
}

func TestNoFunctionGrowsWithoutBound(t *testing.T) {
	rq := &engine.Request{Rand: rand.Reader}
	for _, step := range []string{
		"print $a $a", "println $a $a", "html $a $a", "js $a $a", "urlquery $a $a", `printf "%[1]s%[1]s" $a`,
		`replace "" $a $a`, "hex $a", "base64 $a", `timestamp (replace "1" "2006" $a)`,
	} {
		text := `{{$a := printf "%99d" 1 | replace " " "1"}}` + strings.Repeat("{{$a = "+step+"}}", 14) + "{{random 20}}"
		if err := checkTemplate(rq, text); err == nil || !strings.Contains(err.Error(), "the result has") {
			t.Errorf("%s: got %v, want a refusal of the result's size", step, err)
		}
	}
}

// Two leases with one name would drop each other's user.
func TestLongDisplayNameCannotRemoveTheRandomPart(t *testing.T) {
	const text = `{{ printf "%s-%s" .DisplayName (random 20) | truncate 100 }}`
	rq := &engine.Request{Rand: rand.Reader}
	if err := checkTemplate(rq, text); err != nil {
		t.Fatal(err)
	}
	rq.Client.DisplayName = strings.Repeat("a", 100)
	if name, err := templatedUsername(rq, text, "r", 128); err == nil || !strings.Contains(err.Error(), "0 random characters") {
		t.Errorf("got %q and error %v, want a refusal for the missing random characters", name, err)
	}
}

// longNameServer refuses long names by itself.
type longNameServer struct{ *server }

func (longNameServer) MaxUsernameLength() int { return 60 }

func TestTemplateMayExceedTheLengthOfDefaultNames(t *testing.T) {
	w := newTestMount(t)
	w.d.plugins["fake"] = longNameServer{w.server}
	w.Write("config/main", engine.Values{"username_template": `lease-{{uuid}}`})
	w.issue()
	w.Write("config/main", engine.Values{"username_template": `{{random 61}}`})
	w.Refused(fsm.Invalid, "the database allows 60", engine.Read, "creds/r", nil)
}
