package secrets

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// hiddenValue stands for a value that a script fetches when the user asks for it.
type hiddenValue struct{ Key, URL string }

func hide(at location, v version, key string) hiddenValue {
	return hiddenValue{
		key, at.URL("value") + "&" + url.Values{"version": {strconv.Itoa(v.Number)}, "key": {key}}.Encode(),
	}
}

// sendValue answers with one value: exactly for the clipboard, and with its invisible characters
// marked for the screen.
func sendValue(c *page.Context, at location) error {
	v, err := readSelected(c, at, "version")
	if err != nil {
		return err
	}
	raw, ok := v.Values[c.Query("key")]
	if !ok {
		return page.Errorf(http.StatusNotFound, "This value no longer exists. Reload the page.")
	}
	text, isString := stringValue(raw)
	if !isString {
		text = indented(raw)
	}
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		lines[i] = page.Plain(line)
	}
	return c.JSON(map[string]string{"exact": text, "shown": strings.Join(lines, "\n")})
}

// stringValue decodes a value if it is a JSON string.
func stringValue(raw json.RawMessage) (text string, ok bool) {
	ok = bytes.HasPrefix(raw, []byte(`"`)) && json.Unmarshal(raw, &text) == nil
	return text, ok
}

// maxIndented is the size up to which JSON is indented. Indentation grows with the square of the
// depth, so only small texts get it.
const maxIndented = 4 << 10

// indented formats JSON text for reading. Numbers and escapes stay as they are.
func indented(raw json.RawMessage) string {
	var b bytes.Buffer
	if len(raw) > maxIndented || json.Indent(&b, raw, "", "  ") != nil || b.Len() > 8*maxIndented {
		return string(raw)
	}
	return b.String()
}
