package page

import (
	"net/http"
	"net/url"
)

const eventsPath = "sys/grove/events"

// streamChanges passes the API's summaries of events to assets/live.js. The API ends the stream
// when the token loses its permission.
func streamChanges(c *Context) error {
	query := url.Values{"summary": {"true"}, "after": {c.Query("after")}}
	return c.Stream(Call{Method: http.MethodGet, Path: Path(eventsPath), Query: query})
}

// showSession lets an open page without a stream notice the end of its session.
func showSession(c *Context) error {
	if err := c.Read(Path(lookupSelf), nil, nil); err != nil {
		return err
	}
	return c.JSON(struct{}{})
}
