package page

import (
	"net/http"
	"net/url"
)

// queryFormField marks a query form. The template "query-form" adds it.
const queryFormField = "query-form"

// QueryForm returns the handler of a posted form that only selects what a page shows, such as a
// search. Users paste tokens into any field, and histories and proxies keep URLs, so no form uses
// GET. A token need not have a recognizable shape, so every typed text counts as a possible one.
//
// The handler runs show as for a GET request, except that Query returns the fields of the form.
// The page then answers the form itself, and its links must not contain these fields. Only if show
// sets View.Found does the browser go on to an address that has them.
func QueryForm(show func(*Context) error) func(*Context) error {
	return func(c *Context) error {
		c.typed = url.Values{}
		for name := range c.Request.PostForm {
			if value := c.Form(name); value != "" && name != "csrf" && name != queryFormField {
				c.typed.Set(name, value)
			}
		}
		c.Request = c.Request.Clone(c.Request.Context())
		c.Request.Method, c.Request.PostForm = http.MethodGet, nil
		return show(c)
	}
}

// QueryFormOr is QueryForm for a page that also has other forms, which submit receives.
func QueryFormOr(show, submit func(*Context) error) func(*Context) error {
	return func(c *Context) error {
		if c.Request.PostForm.Has(queryFormField) {
			return QueryForm(show)(c)
		}
		return submit(c)
	}
}

// redirectToQuery leads from a query form to the address that shows the same page.
func (c *Context) redirectToQuery() error {
	address := url.URL{Path: c.Request.URL.Path, RawQuery: c.typed.Encode()}
	return c.Redirect(address.String())
}

// Parameters builds a query from names and values in turn. It omits empty values.
func Parameters(pairs ...string) url.Values {
	query := url.Values{}
	for i := 0; i < len(pairs); i += 2 {
		if pairs[i+1] != "" {
			query.Set(pairs[i], pairs[i+1])
		}
	}
	return query
}

// URL returns an address with the Parameters of pairs.
func URL(path string, pairs ...string) string {
	return (&url.URL{Path: path, RawQuery: Parameters(pairs...).Encode()}).String()
}
