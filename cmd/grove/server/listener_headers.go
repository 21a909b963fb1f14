package server

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/internal/lazyregexp"
)

// responseHeaders holds custom_response_headers by "default", by a class such as "4xx", or by a status.
type responseHeaders map[string]http.Header

var headerStatusPattern = lazyregexp.New(`^(default|[1-5](xx|\d\d))$`)

// add takes over the content of a block. After an error, h is unchanged.
func (h *responseHeaders) add(block any) error {
	byStatus, ok := asObject(block)
	if !ok {
		return errors.New("want a block in braces")
	}
	all := responseHeaders{}
	maps.Copy(all, *h)
	for _, status := range slices.Sorted(maps.Keys(byStatus)) {
		headers, ok := asObject(byStatus[status])
		if !ok || !headerStatusPattern.MatchString(status) {
			return fmt.Errorf(`%q: want "default", a class such as "4xx" or a status, with a block of headers`, status)
		}
		merged := http.Header{}
		maps.Copy(merged, all[status])
		for _, name := range slices.Sorted(maps.Keys(headers)) {
			var values []string
			if text, isText := headers[name].(string); isText {
				values = []string{text}
			} else if err := setTexts(&values, headers[name]); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			merged.Set(name, strings.Join(values, "; ")) // as Vault joins them
		}
		all[status] = merged
	}
	*h = all
	return nil
}

// asObject also accepts the list of one object, as which JSON may write a block.
func asObject(v any) (map[string]any, bool) {
	if list, _ := v.([]any); len(list) == 1 {
		v = list[0]
	}
	object, ok := v.(map[string]any)
	return object, ok
}

// wrap returns a handler that adds the headers to each response of api.
func (h responseHeaders) wrap(api http.Handler) http.Handler {
	if len(h) == 0 {
		return api
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		custom := &headerWriter{ResponseWriter: w, headers: h}
		api.ServeHTTP(custom, r)
		custom.addHeaders(http.StatusOK)
	})
}

// headerWriter adds the custom headers once the status of a response is known.
type headerWriter struct {
	http.ResponseWriter
	headers responseHeaders
	added   bool
}

func (w *headerWriter) addHeaders(status int) {
	if w.added {
		return
	}
	w.added = true
	code, custom := strconv.Itoa(status), http.Header{}
	for _, key := range []string{"default", code[:1] + "xx", code} {
		maps.Copy(custom, w.headers[key])
	}
	for name, values := range custom { // order: fills a map
		switch own := w.Header()[name]; {
		case name == "Content-Security-Policy": // browsers enforce each one, and the pages rely on their own
			w.Header()[name] = slices.Concat(own, values)
		case len(own) == 0 || !strings.HasPrefix(name, "Content-"): // only the handler knows its body
			w.Header()[name] = values
		}
	}
}

func (w *headerWriter) WriteHeader(status int) {
	w.addHeaders(status)
	w.ResponseWriter.WriteHeader(status)
}

func (w *headerWriter) Write(p []byte) (int, error) {
	w.addHeaders(http.StatusOK)
	return w.ResponseWriter.Write(p)
}

// FlushError serves http.ResponseController.
func (w *headerWriter) FlushError() error {
	w.addHeaders(http.StatusOK)
	return http.NewResponseController(w.ResponseWriter).Flush()
}

// Unwrap serves http.ResponseController.
func (w *headerWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
