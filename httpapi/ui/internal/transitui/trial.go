package transitui

import (
	"encoding/base64"
	"net/http"
	"strings"
	"unicode/utf8"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// trial is the form that encrypts or decrypts.
type trial struct {
	Verb, Action        string
	AsksForContext      bool
	Ciphertext, Context string // as typed, after a refusal; a plaintext is not sent back
	Err                 error
}

func toBase64(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

func encrypt(c *page.Context, at location) error {
	// The key must exist, or a stale page would create one.
	if _, err := readKeyView(c, at); err != nil {
		return err
	}
	text := strings.ReplaceAll(c.Form("text"), "\r\n", "\n") // browsers send every line break so
	var answer struct{ Ciphertext string }
	if err := send(c, at.path("encrypt"), "plaintext", toBase64(text), &answer); err != nil {
		return showRefusal(c, at, err, func(v *keyView) *trial { return v.Encryption })
	}
	return showValue(c, at, "Encrypted with "+at.Name, page.SecretValue{Label: "Ciphertext", Value: answer.Ciphertext})
}

func decrypt(c *page.Context, at location) error {
	var answer struct{ Plaintext []byte }
	if err := send(c, at.path("decrypt"), "ciphertext", strings.TrimSpace(c.Form("ciphertext")), &answer); err != nil {
		return showRefusal(c, at, err, func(v *keyView) *trial { return v.Decryption })
	}
	value := page.SecretValue{Label: "Plaintext", Value: string(answer.Plaintext)}
	if !utf8.ValidString(value.Value) || strings.Contains(value.Value, "\x00") {
		value = page.SecretValue{Label: "Plaintext in base64", Value: toBase64(value.Value)}
	}
	return showValue(c, at, "Decrypted with "+at.Name, value)
}

// send writes one field, with the context of the form if it has one.
func send(c *page.Context, path page.APIPath, field, value string, answer any) error {
	body := map[string]string{field: value}
	if context := c.Form("context"); context != "" {
		body["context"] = toBase64(context)
	}
	return c.Write(path, body, answer)
}

func showValue(c *page.Context, at location, title string, value page.SecretValue) error {
	return c.RenderSecret(page.Secret{Title: title, Values: []page.SecretValue{value}, Repeatable: true, Next: at.URL("")})
}

// showRefusal shows the key's page with the error in one of its forms.
func showRefusal(c *page.Context, at location, refusal error, formOf func(*keyView) *trial) error {
	if page.Status(refusal) != http.StatusBadRequest {
		return refusal
	}
	v, err := readKeyView(c, at)
	if err != nil || formOf(v) == nil {
		return refusal
	}
	t := formOf(v)
	t.Err, t.Ciphertext, t.Context = refusal, c.Form("ciphertext"), c.Form("context")
	return at.render(c, page.View{Template: "key", Data: v, Status: http.StatusBadRequest})
}
