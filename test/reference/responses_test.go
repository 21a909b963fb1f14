package reference

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/tokengrove/grove/httpapi/apidoc"
)

const responsesFile = "testdata/responses.json"

// recordedResponses holds the responses of the examples, by route.
type recordedResponses map[string]recordedResponse

// recordedResponse is a response as its page shows it.
type recordedResponse struct {
	// Requests is a digest of the example and of those that run before it on its page.
	Requests string   `json:"requests"`
	Status   int      `json:"status"`
	Lines    []string `json:"lines,omitempty"`
}

func (r recordedResponse) text() string { return strings.Join(r.Lines, "\n") }

func loadResponses(t *testing.T) recordedResponses {
	t.Helper()
	responses := recordedResponses{}
	if text, err := os.ReadFile(responsesFile); err == nil {
		if err := json.Unmarshal(text, &responses); err != nil {
			t.Fatalf("%s: %v", responsesFile, err)
		}
	}
	return responses
}

// save checks or rewrites the file, without the responses of routes that are gone.
func (rs recordedResponses) save(t *testing.T, c *apidoc.Catalog) {
	t.Helper()
	current := recordedResponses{}
	for _, p := range c.Pages {
		for _, e := range p.At(p.Mount) {
			if current[routeName(e)] = rs[routeName(e)]; rs[routeName(e)].Status == 0 {
				t.Errorf("%s has no recorded response: run %s on a machine where its example runs", routeName(e), command)
			}
		}
	}
	var b strings.Builder
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", " ")
	if err := encoder.Encode(current); err != nil {
		t.Fatal(err)
	}
	checkFile(t, responsesFile, b.String())
}

// compare checks a response against the recorded one, or records it.
func (rs recordedResponses) compare(t *testing.T, route string, got recordedResponse) {
	t.Helper()
	switch want := rs[route]; {
	case got.shape() == want.shape():
	case *update:
		rs[route] = got
	default:
		t.Errorf("%s: the recorded response is out of date: run %s\ngot  %s\nwant %s", route, command, got.shape(), want.shape())
	}
}

// The bounds of a response in a page.
const (
	maxLines      = 60
	abridgedLines = 20
	maxLineLength = 400
)

// privateKey matches a private key in a JSON string. No file of the repository may have one.
var privateKey = regexp.MustCompile(`-----BEGIN [A-Z ]*PRIVATE KEY[^"]*`)

// record returns the part of a response that a page shows: neither a file, nor the parts of the
// envelope that are empty or always alike.
func record(status int, contentType, body string) recordedResponse {
	r, body := recordedResponse{Status: status}, privateKey.ReplaceAllString(body, "<private key>")
	switch {
	case body == "" || !strings.Contains(contentType, "json") && !strings.HasPrefix(contentType, "text/plain"):
		return r
	case json.Valid([]byte(body)):
		r.Lines = formatJSON(withoutEnvelope(json.RawMessage(strings.TrimSpace(body))))
	default:
		r.Lines = strings.Split(body, "\n")
	}
	if len(r.Lines) > maxLines {
		r.Lines = append(r.Lines[:abridgedLines], "…")
	}
	for i, line := range r.Lines {
		if end := strings.LastIndexByte(line, '"'); len(line) > maxLineLength && end > maxLineLength/4 && utf8.ValidString(line[:maxLineLength/4]) {
			r.Lines[i] = strings.TrimRight(line[:maxLineLength/4], `\`) + "…" + line[end:]
		}
	}
	return r
}

func withoutEnvelope(body json.RawMessage) json.RawMessage {
	all := members(body)
	if !slices.ContainsFunc(all, func(m member) bool { return m.name == "request_id" }) {
		return body
	}
	var kept []string
	for _, m := range all {
		shown := slices.Contains([]string{"lease_id", "renewable", "lease_duration", "data", "wrap_info", "warnings", "auth"}, m.name)
		if shown && !slices.Contains([]string{"null", `""`, "0", "false"}, string(m.value)) {
			kept = append(kept, fmt.Sprintf("%q:%s", m.name, m.value))
		}
	}
	return json.RawMessage("{" + strings.Join(kept, ",") + "}")
}

// shape returns the parts of a response that are equal in every run.
func (r recordedResponse) shape() string {
	var value any
	if json.Unmarshal([]byte(r.text()), &value) != nil {
		return fmt.Sprint(r.Requests, " ", r.Status, " ", len(r.Lines) > 0)
	}
	return fmt.Sprint(r.Requests, " ", r.Status, " ", shapeOf(value))
}

// fixedWords matches a text that is neither random nor a time.
var fixedWords = regexp.MustCompile(`^[a-z_/ .-]+$`)

// randomSuffix matches a generated name whose hexadecimal part happens to have no digit.
var randomSuffix = regexp.MustCompile(`[_-][a-f]{8}\b`)

// varying are the fields whose presence or words depend on timing.
var varying = []string{
	"last_used", "hostname", "status", "node_status", "state", "voters", "non_voters", "waiting_for", "last_error", "next_attempt",
	"os", "architecture", "go_version",
}

// randomID matches the IDs that are the keys of key_info in lists, and the numbers of running requests.
var randomID = regexp.MustCompile(`^([0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9]{3,})$`)

// shapeOf describes a JSON value by its fields, its fixed words, and the first element of a list.
func shapeOf(value any) string {
	switch v := value.(type) {
	case map[string]any:
		var fields []string
		for _, name := range slices.Sorted(maps.Keys(v)) {
			if !slices.Contains(varying, name) {
				fields = append(fields, randomID.ReplaceAllString(name, "ID")+":"+shapeOf(v[name]))
			}
		}
		slices.Sort(fields) // the order of random IDs differs between runs
		return "{" + strings.Join(fields, " ") + "}"
	case []any:
		if len(v) == 0 {
			return "[]"
		}
		return "[" + shapeOf(v[0]) + "]"
	case string:
		if fixedWords.MatchString(v) && !randomSuffix.MatchString(v) {
			return fmt.Sprintf("%q", v)
		}
	}
	return fmt.Sprintf("%T", value)
}
