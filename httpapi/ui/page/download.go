package page

import (
	"mime"
	"net/http"
)

// SendFile answers with a file for the browser to save.
func (c *Context) SendFile(name, contentType string, content []byte) {
	c.writer.Header().Set("Content-Disposition",
		mime.FormatMediaType("attachment", map[string]string{"filename": name}))
	c.send(http.StatusOK, contentType, content)
}

// Stream passes the API's response to the browser while it is written, whatever its status is.
func (c *Context) Stream(call Call) error {
	r, err := c.apiRequest(call)
	if err == nil {
		c.releaseSlot() // the API limits streams
		c.site.api.ServeHTTP(c.writer, r)
	}
	return err
}
