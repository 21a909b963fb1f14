package ui

import (
	"cmp"
	"fmt"
	"html"
	"io/fs"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	formElement  = regexp.MustCompile(`(?s)(<form\b[^>]*>)(.*?)</form>`)
	controlTag   = regexp.MustCompile(`<(input|textarea|button)\b[^>]*>`)
	urlAttribute = regexp.MustCompile(`\s(href|action|src|data-url)="([^"]*)"`)
	objectID     = regexp.MustCompile(`[\w-]{24,}`)
)

// attribute returns the value of an attribute in an HTML tag.
func attribute(tag, name string) string {
	_, rest, _ := strings.Cut(strings.Join(strings.Fields(tag), " "), " "+name+`="`)
	value, _, _ := strings.Cut(rest, `"`)
	return html.UnescapeString(value)
}

// A browser puts the fields of any other form into the address before the server can check them.
func TestEveryFormIsPosted(t *testing.T) {
	t.Parallel()
	templates, forms := os.DirFS("../../httpapi/ui"), 0
	names, _ := fs.Glob(templates, "*/templates/*.html")
	for _, name := range names {
		text, err := fs.ReadFile(templates, name)
		if err != nil {
			t.Fatal(err)
		}
		for _, tag := range regexp.MustCompile(`<form\b[^>]*>|formmethod`).FindAllString(string(text), -1) {
			if forms++; attribute(tag, "method") != "post" {
				t.Errorf(`%s: got %s, want a form with method="post"`, name, tag)
			}
		}
	}
	if forms == 0 {
		t.Error("found no form")
	}
}

// typedForm is a form with fields into which a user can type.
type typedForm struct {
	method string
	action *url.URL
	preset url.Values // the hidden fields and the first button
	typed  []string
}

func typedForms(r response) (forms []typedForm) {
	here, _ := url.Parse(r.Path)
	for _, element := range formElement.FindAllStringSubmatch(r.Body, -1) {
		f, hasButton := typedForm{method: attribute(element[1], "method"), preset: url.Values{}}, false
		f.action, _ = here.Parse(attribute(element[1], "action"))
		for _, control := range controlTag.FindAllStringSubmatch(element[2], -1) {
			name, kind := attribute(control[0], "name"), cmp.Or(attribute(control[0], "type"), control[1])
			switch {
			case name == "" || name == "csrf" || kind == "checkbox" || kind == "radio" || kind == "file":
			case kind == "hidden" || kind == "button" && !hasButton:
				f.preset.Add(name, attribute(control[0], "value"))
				hasButton = hasButton || kind == "button"
			case kind != "button":
				f.typed = append(f.typed, name)
			}
		}
		if len(f.typed) > 0 {
			forms = append(forms, f)
		}
	}
	return forms
}

// submit sends the form as a browser does, with the text in all its fields.
func (f typedForm) submit(u *user, text string) response {
	fields := maps.Clone(f.preset)
	for _, name := range f.typed {
		fields.Set(name, text)
	}
	if f.method != "post" {
		return u.get(f.action.Path + "?" + fields.Encode())
	}
	return u.post(f.action.RequestURI(), fields)
}

// crawlForms returns the forms of all pages to which links lead. It visits one page of each kind.
func crawlForms(u *user) map[string]typedForm {
	forms, seen := map[string]typedForm{}, map[string]bool{}
	for queue := []string{"/ui/", "/ui/home", "/ui/leases?prefix=auth/token/create"}; len(queue) > 0; queue = queue[1:] {
		r := u.get(queue[0])
		for _, f := range typedForms(r) {
			forms[fmt.Sprint(objectID.ReplaceAllString(f.action.Path, "ID"), f.typed)] = f
		}
		here, _ := url.Parse(r.Path)
		for _, link := range urlAttribute.FindAllStringSubmatch(r.Body, -1) {
			to, err := here.Parse(html.UnescapeString(link[2]))
			if err != nil || link[1] != "href" || to.Host != "" || !strings.HasPrefix(to.Path, "/ui/") || strings.HasPrefix(to.Path, "/ui/assets/") {
				continue
			}
			query := to.Query()
			kind := fmt.Sprint(objectID.ReplaceAllString(to.Path, "ID"), slices.Sorted(maps.Keys(query)), query["path"], query["do"])
			if !seen[kind] {
				seen[kind], queue = true, append(queue, to.RequestURI())
			}
		}
	}
	return forms
}

// createOneOfEach gives every list enough entries to show its search.
func (s *server) createOneOfEach() {
	for i := range 51 {
		s.createChild(s.Root, obj{"display_name": fmt.Sprint("job-", i), "ttl": "1h"})
		s.api("POST", fmt.Sprint("sys/quotas/rate-limit/limit-", i), obj{"rate": 1000, "path": fmt.Sprint("secret/data/app-", i)})
	}
	var members []string
	for i := range 51 {
		members = append(members, s.api("POST", "identity/entity", obj{"name": fmt.Sprint("user-", i)}).Text("data", "id"))
	}
	s.api("POST", "identity/group", obj{"name": "staff", "member_entity_ids": members})
	s.api("POST", "sys/grove/gateways/shop", obj{"preset": "nginx"})
	s.api("POST", "auth/token/roles/keys", obj{})
	s.api("POST", "sys/grove/plans/free", obj{})
	s.api("POST", "sys/grove/customers/acme", obj{"plan": "free"})
	for range 2 {
		s.api("POST", "secret/data/shop/database", obj{"data": obj{"user": "shop"}})
	}
}

func TestTypedTokensStayOutOfAddresses(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.createOneOfEach()
	u := s.signIn(s.Root)
	var redirects []string
	u.client.CheckRedirect = func(rq *http.Request, _ []*http.Request) error {
		redirects = append(redirects, rq.URL.String())
		return nil
	}
	forms, count := crawlForms(u), 0
	for _, name := range []string{
		"/ui/policies[search]", "/ui/gateways[search]", "/ui/token-roles[search]", "/ui/leases[search]", "/ui/quotas[search]",
		"/ui/api-keys[search]", "/ui/api-keys/leak[key]",
		"/ui/entities[search]", "/ui/groups/ID[search]", "/ui/entities/ID/merge[from]", "/ui/entities/prune[unused_for]", "/ui/home[search]",
		"/ui/secrets[path]", "/ui/secrets[search]", "/ui/secrets/change[to]", "/ui/secrets/compare[from to]", "/ui/tokens/revoke[filter]",
	} {
		if _, found := forms[name]; !found {
			t.Errorf("no link leads to the form %s", name)
		}
	}
	for name, f := range forms {
		// An editor stores its fields, and may connect to the host that one of them names.
		if f.method == "post" && slices.Contains([]string{"new", "edit", "action"}, filepath.Base(f.action.Path)) {
			continue
		}
		for _, format := range []string{"%s", "Bearer %s", "secret/%s", `meta.key == "%s"`} {
			count++
			token := s.createChild(s.Root, obj{"id": fmt.Sprintf("tulip%04d", count), "policies": []string{"default"}}).id
			redirects = nil
			r := f.submit(u, fmt.Sprintf(format, token))
			if strings.Contains(r.Body, `class="notice ok" role="alert"`) {
				continue // the text is now the name of an object
			}
			addresses := append(redirects, r.Path)
			for _, link := range urlAttribute.FindAllStringSubmatch(r.Body, -1) {
				addresses = append(addresses, link[2])
			}
			if i := slices.IndexFunc(addresses, func(a string) bool { return strings.Contains(a, token) }); i >= 0 {
				t.Errorf("%s has put a token into the address %s", name, addresses[i])
			}
		}
	}
}

func TestSearchesWithResultsHaveAnAddress(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.createOneOfEach()
	u := s.signIn(s.Root)
	for _, tc := range []struct{ page, text, want string }{
		{"/ui/policies", "def", "/ui/policies?search=def"},
		{"/ui/policies", "unknown", "/ui/policies"},
		{"/ui/gateways", "sho", "/ui/gateways?search=sho"},
		{"/ui/quotas", "limit-4", "/ui/quotas?search=limit-4"},
		{"/ui/entities", "user-4", "/ui/entities?search=user-4"},
		{"/ui/home", "job-4", "/ui/home?search=job-4"},
		{"/ui/secrets?path=secret/", "sho", "/ui/secrets?path=secret%2F&search=sho"},
		{"/ui/secrets", "secret", "/ui/secrets?path=secret/"},
		{"/ui/secrets", "/secret/shop", "/ui/secrets?path=secret/shop/"},
		{"/ui/secrets", "secret/shop/database", "/ui/secrets?path=secret/shop/database"},
		{"/ui/secrets", "secret/shop/unknown", "/ui/secrets"},
		{"/ui/tokens", `"root" in policies`, "/ui/tokens?filter=%22root%22+in+policies&sort=-created"},
	} {
		if got := typedForms(u.get(tc.page))[0].submit(u, tc.text).Path; got != tc.want {
			t.Errorf("%q on %s: got the address %s, want %s", tc.text, tc.page, got, tc.want)
		}
	}
}

func TestWriterSavesASecretThatItCannotSee(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.api("POST", "secret/data/drop/report", obj{"data": obj{"a": "old"}})
	b := s.browse(s.tokenWithPolicy(`path "secret/data/drop/*" { capabilities = ["update"] }`))
	b.open("/ui/secrets")
	b.fill("#path", "secret/drop/report")
	b.follow("#open")
	b.audit("secrets-unknown-path")
	b.follow("#write")
	b.waitFor(`![location.href, ...[...document.querySelectorAll("a, form")].map((e) => e.href ?? e.action)].join().includes("report")`)
	b.fill("input[name=key]", "a")
	b.fill("[name=value]", "new")
	b.follow("#save")
	b.waitText("Saved secret/drop/report")
}

func TestPreviewOfPruningDeletesNothing(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	u := s.signIn(s.Root)
	r := typedForms(u.get("/ui/entities/prune"))[0].submit(u, "30d")
	r.want(200, "Nothing to prune", `value="30d"`).wantNo("Deleted")
}
