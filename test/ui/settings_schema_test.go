package ui

import (
	"encoding/json"
	"html"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/sysapi"
	"github.com/tokengrove/grove/test/testservices"
)

// entries holds the texts of a form's inputs by their names.
type entries = map[string]string

var (
	formAction   = regexp.MustCompile(`action="([^"]+)"`)
	formControl  = regexp.MustCompile(`(?s)<input[^>]*>|<select.*?</select>|<textarea.*?</textarea>`)
	controlName  = regexp.MustCompile(`\bname="([^"]+)"`)
	controlValue = regexp.MustCompile(`(?s)^<input.*value="([^"]*)"|value="([^"]*)" selected|>\n(.*)</textarea>`)
)

// form returns the address and the values that a browser would post for the page.
func (r response) form() (action string, values url.Values) {
	_, content, _ := strings.Cut(r.Body, "<main")
	content, _, _ = strings.Cut(content, "</main>") // the form of the search follows
	action, values = r.Path, url.Values{}
	if m := formAction.FindStringSubmatch(content); m != nil {
		action = html.UnescapeString(m[1])
	}
	for _, control := range formControl.FindAllString(content, -1) {
		unchecked := strings.Contains(control, `type="checkbox"`) && !strings.Contains(control, " checked")
		if m := controlValue.FindStringSubmatch(control); m != nil && !unchecked {
			values.Add(controlName.FindStringSubmatch(control)[1], html.UnescapeString(m[1]+m[2]+m[3]))
		}
	}
	return action, values
}

// submit changes some inputs of a page and posts its form.
func (u *user) submit(page response, changes entries) response {
	u.t.Helper()
	action, values := page.form()
	for name, text := range changes {
		values.Set(name, text)
	}
	return u.post(action, values)
}

func readSchema[T any](s *server, path string) T {
	var body struct{ Data T }
	if err := json.Unmarshal([]byte(s.api("GET", "sys/grove/schema/"+path, nil).Raw), &body); err != nil {
		s.t.Fatal(err)
	}
	return body.Data
}

// stored returns the data at a path of the API as JSON.
func (s *server) stored(path string) string { return jsLiteral(s.api("GET", path, nil).Body["data"]) }

const typedSecret = "a secret of sufficient length"

// restrictedSamples returns texts for the fields that do not accept every value of their kind. A
// key may start with a variant. All addresses lead to a stub.
func restrictedSamples(t *testing.T) entries {
	stub := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(stub.Close)
	at, _ := url.Parse(stub.URL)
	ca := testservices.NewAuthority(t, "test", time.Now())
	samples := entries{
		"iam_metadata": "client_arn", "allowed_sts_header_values": "X-Sample",
		"key_prefix": "sample_", "key_plan": "free",
		"cidr_list": "10.0.0.0/8", "exclude_cidr_list": "10.9.0.0/16", "allowed_user_key_lengths": "{\n  \"rsa\": [\n    4096\n  ]\n}",
		"token_type": "service", "token_bound_cidrs": "10.0.0.0/8", "secret_id_bound_cidrs": "10.0.0.0/8",
		"required_extensions": "1.2.3:x", "crl": ca.Revoke(), "jwt_supported_algs": "ES256", "oidc_response_types": "code",
		"tls_min_version": "tls13", "tls_max_version": "tls13", "userfilter": "(sample={{.Username}})", "groupfilter": "(a={{.UserDN}})",
		"bound_service_account_namespace_selector": `{"matchLabels":{"a":"b"}}`, "username_template": "v{{random 20}}",
		"allowed_roles": "*", "db_name": "db", "url": "ldaps://" + at.Host, "host": at.Hostname(), "port": at.Port(),
		"mysql-database-plugin connection_url":      "{{username}}:{{password}}@tcp(" + at.Host + ")/",
		"postgresql-database-plugin connection_url": "postgresql://{{username}}:{{password}}@" + at.Host + "/app",

		"redis-database-plugin root_rotation_statements": "",
		"rotation_statements":                            "one, two;\nthree {{password}}",
	}
	for text, names := range (entries{
		stub.URL + "/": "sts_endpoint iam_endpoint base_url kubernetes_host allowed_urls ocsp_servers_override",
		strings.TrimSpace(ca.PEM()): `certificate ocsp_ca_certificates jwt_validation_pubkeys pem_keys
			kubernetes_ca_cert ca_pem tls_ca ca_cert`,
		"": `role_id password_hash oidc_discovery_url oidc_client_id oidc_client_secret jwks_url client_tls_cert client_tls_key
			token_reviewer_jwt tls_certificate tls_certificate_key private_key password_policy tls_skip_verify`,
	}) {
		for _, name := range strings.Fields(names) {
			samples[name] = text
		}
	}
	return samples
}

// sampleOf returns a text that differs from the default of a field.
func sampleOf(f engine.Field) string {
	switch {
	case f.Secret:
		return typedSecret
	case len(f.Choices) > 0:
		return f.Choices[1]
	case f.Kind == engine.Boolean && f.Default == "true":
		return ""
	case f.Format == engine.Duration:
		return "3h"
	}
	return map[engine.Kind]string{
		engine.Text: "sample", engine.Integer: "3", engine.Boolean: "true", engine.Seconds: "15s", engine.SignedSeconds: "-1s",
		engine.Strings: "a\nb", engine.Array: "one, two;\nthree", engine.Pairs: "a=b", engine.Object: "{\n  \"a\": \"b\"\n}",
	}[f.Kind]
}

// formCase is one form with a text for each of its inputs.
type formCase struct {
	schema       *engine.Schema
	typed, shown entries // shown lacks the secrets
	edit         entries // a later change of one input
}

func newFormCase(schema *engine.Schema, variant string, samples entries) formCase {
	fc := formCase{schema: schema, typed: entries{}, shown: entries{}}
	for _, g := range schema.GroupsOf(variant) {
		for _, f := range g.Fields {
			key := strings.TrimPrefix(g.Parent+"."+f.Name, ".")
			text, restricted := samples[variant+" "+f.Name]
			if !restricted {
				text, restricted = samples[f.Name]
			}
			if !restricted {
				text = sampleOf(f)
			}
			if fc.typed[key] = text; !f.Secret {
				fc.shown[key] = text
			}
			if !f.CreateOnly && (text == "sample" || text == "a\nb") {
				fc.edit = entries{key: "edited"}
			}
		}
	}
	return fc
}

// TestEveryFormKeepsItsValues fills in all fields of every schema that the API publishes.
func TestEveryFormKeepsItsValues(t *testing.T) {
	t.Parallel()
	samples, s := restrictedSamples(t), startServer(t)
	s.api("POST", "sys/grove/plans/"+samples["key_plan"], obj{})
	u := s.signIn(s.Root)
	for _, area := range []struct{ url, table, prefix string }{{"/ui/login-methods", "auth", "auth/"}, {"/ui/lease-engines", "mounts", ""}} {
		enable := readSchema[*engine.Schema](s, area.table)
		types := map[string][]string{"auth": {"token"}}[area.table]
		for _, v := range enable.Variants {
			types = append(types, v.Name)
			u.submit(u.get(area.url+"/new?type="+v.Name), newFormCase(enable, v.Name, samples).typed).want(200, "Enabled")
		}
		for _, mount := range types {
			if mount == "database" { // for static roles
				s.api("POST", "database/config/db", obj{
					"plugin_name": "postgresql-database-plugin", "connection_url": samples["postgresql-database-plugin connection_url"],
					"username": "admin", "password": "x", "allowed_roles": "*", "verify_connection": false,
				})
			}
			schemas := readSchema[sysapi.TypeSchemas](s, area.table+"/"+mount)
			for _, p := range append(schemas.Paths, sysapi.PathSchema{Pattern: "tune", Schema: schemas.Tune}) {
				tab, _, named := strings.Cut(p.Pattern, "/{")
				place := formPlace{area.url, "?mount=" + mount + "&tab=" + tab, area.prefix + mount + "/" + tab, named}
				if mount == "transit" && tab == "keys" {
					continue // see TestTransitKeyPages
				}
				if mount == "pki" && tab != "tune" {
					continue // most fields refuse a sample; see TestPKIPages
				}
				if tab == "tune" {
					place.apiPath = "sys/" + area.table + "/" + mount + "/tune"
				}
				if mount == "ssh" && tab == "issuer" {
					continue // see TestSSHPages
				}
				if p.Schema.Selector == "" {
					p.Schema.Variants = []engine.Variant{{}}
				}
				for _, v := range p.Schema.Variants {
					checkLifeCycle(s, u, place, v.Name, newFormCase(p.Schema, v.Name, samples))
				}
			}
		}
	}
}

// formPlace locates a collection in the interface and in the API.
type formPlace struct {
	area, query, apiPath string
	named                bool
}

func checkLifeCycle(s *server, u *user, at formPlace, variant string, fc formCase) {
	editURL := at.area + "/edit" + at.query + "&name=one"
	createURL, status := editURL, 200
	if at.named {
		createURL, at.apiPath, fc.typed["name"] = at.area+"/new"+at.query+"&type="+variant, at.apiPath+"/one", "one"
	}
	if fc.schema.Noun == "static role" {
		status = 503 // the role is stored, but the stub accepts no password
	}
	blank := u.get(createURL).want(200)
	u.submit(blank, fc.typed).want(status)
	page, before := wantInputs(u.get(editURL), fc.shown), s.stored(at.apiPath)

	u.submit(page, nil).want(200, "There were no changes")
	if at.named {
		u.submit(blank, entries{"name": "one"}).want(409, "This name is taken")
	}
	if after := s.stored(at.apiPath); after != before {
		s.t.Errorf("%s: got %s, want it unchanged: %s", at.apiPath, after, before)
	}
	if fc.edit != nil {
		maps.Copy(fc.shown, fc.edit)
		u.submit(page, fc.edit).want(200, "Saved")
		wantInputs(u.get(editURL), fc.shown)
	}
	if fc.schema.Deletion != "" {
		u.submit(u.get(at.area+"/delete"+at.query+"&name=one").want(200, fc.schema.Deletion), nil).want(200, "Deleted").wantNo(">one<")
	}
}

func wantInputs(page response, want entries) response {
	page.t.Helper()
	_, got := page.want(200).wantNo(typedSecret).form()
	for name, text := range want {
		if got.Get(name) != text {
			page.t.Errorf("%s: %s shows %q, want %q", page.Path, name, got.Get(name), text)
		}
	}
	return page
}
