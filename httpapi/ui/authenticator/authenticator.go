// Package authenticator shows a new TOTP key to the user's authenticator app.
//
// Contract: the QR code is inline SVG, so the key is in no address, and the Content-Security-Policy
// needs no exception.
package authenticator

import (
	"fmt"
	"html/template"
	"net/url"
	"strings"

	"github.com/tokengrove/grove/engine/totp"
)

// Key is the response of the routes that generate a key.
type Key struct{ URL string }

// Text returns the key for typing, in groups of four characters.
func (k Key) Text() (string, error) {
	u, err := url.Parse(k.URL)
	if err != nil {
		return "", err
	}
	var groups []string
	for secret := u.Query().Get("secret"); secret != ""; secret = secret[min(4, len(secret)):] {
		groups = append(groups, secret[:min(4, len(secret))])
	}
	return strings.Join(groups, " "), nil
}

// QRCode returns an image of the URL. It is dark on light in every theme, as scanners expect.
func (k Key) QRCode() (template.HTML, error) {
	rows, err := totp.Modules(k.URL)
	if err != nil {
		return "", err
	}
	var path strings.Builder
	for y, row := range rows {
		for x, dark := range row {
			if dark {
				fmt.Fprintf(&path, "M%d %dh1v1h-1z", x, y)
			}
		}
	}
	const image = `<svg role="img" aria-label="QR code of the key" width="240" height="240" viewBox="0 0 %[1]d ` +
		`%[1]d" shape-rendering="crispEdges">` +
		`<rect width="%[1]d" height="%[1]d" fill="#fff"/><path fill="#000" d="%[2]s"/></svg>`
	return template.HTML(fmt.Sprintf(image, len(rows), path.String())), nil
}
