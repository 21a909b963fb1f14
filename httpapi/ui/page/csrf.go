package page

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/httpapi/limit"
)

// The largest forms with a file, with a live token, and without one.
const (
	maxUploadBytes     = 16 << 20
	maxFormBytes       = 1 << 20
	maxPublicFormBytes = limit.SmallBody
)

// readForm parses a posted form and verifies that a page of this site has sent it. Browsers state
// the origin of a request; the form token covers those that do not.
func (c *Context) readForm(route Route) error {
	r, counted, most := c.Request, c.Request.Body, int64(maxPublicFormBytes)
	if route.needsLiveToken() {
		most = maxFormBytes
	}
	parse := r.ParseForm
	if route.Upload {
		// No part exceeds the limit of the whole body, so none is written to a temporary file.
		most, parse = maxUploadBytes, func() error { return r.ParseMultipartForm(maxUploadBytes) }
	}
	r.Body = limit.MaxBytesReader(c.writer, counted, most)
	switch err := parse(); {
	case limit.ReadError(counted) != nil:
		return limitError(limit.ReadError(counted))
	case err != nil:
		return Errorf(http.StatusBadRequest,
			"The form is malformed or larger than %d KiB. Nothing was changed.", most>>10)
	case route.CrossSite:
		return nil
	case http.NewCrossOriginProtection().Check(r) != nil:
		return Errorf(http.StatusForbidden, "The form came from another site. Nothing was changed.")
	case !c.validFormToken(c.Form("csrf")):
		return Errorf(http.StatusForbidden, "The form belongs to another session or namespace, or cookies are blocked. "+
			"Nothing was changed. Reload its page and try again.")
	}
	return nil
}

// formKey returns the secret behind the form tokens: the user's token, or a random cookie before
// sign-in. It is empty on the first visit.
func (c *Context) formKey() string {
	key := c.Session.Token
	if key == "" {
		c.Cookies.Get(formCookie, &key)
	} else if c.Session.Namespace != "" { // a form in an older tab must not act on an equal name in another namespace
		key += "\n" + c.Session.Namespace
	}
	return key
}

// newFormToken returns a different token for every response, so that the size of compressed pages
// does not reveal it (BREACH).
func (c *Context) newFormToken() string {
	key := c.formKey()
	if key == "" {
		key = rand.Text()
		c.Cookies.Set(formCookie, key, 0) // always fits
	}
	return formToken(key, rand.Text())
}

func (c *Context) validFormToken(token string) bool {
	key := c.formKey()
	nonce, _, _ := strings.Cut(token, ".")
	return key != "" && hmac.Equal([]byte(token), []byte(formToken(key, nonce)))
}

func formToken(key, nonce string) string {
	mac := hmac.New(sha256.New, []byte(key))
	mac.Write([]byte("grove form " + nonce))
	return nonce + "." + base64.RawURLEncoding.EncodeToString(mac.Sum(nil))
}
