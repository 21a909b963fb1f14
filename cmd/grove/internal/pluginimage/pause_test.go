package pluginimage

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/test/imagetest"
)

func TestPauseAfterAFailedDownload(t *testing.T) {
	t.Parallel()
	answer := func(path string, status int, retryAfter string) imagetest.Fault {
		return func(w http.ResponseWriter, r *http.Request, registry http.Handler) {
			if !strings.Contains(r.URL.Path, path) {
				registry.ServeHTTP(w, r)
				return
			}
			w.Header().Set("Retry-After", retryAfter)
			w.WriteHeader(status)
		}
	}
	inTwoHours := time.Now().Add(2 * time.Hour).UTC().Format(http.TimeFormat)
	for name, c := range map[string]struct {
		fault    imagetest.Fault
		want     time.Duration // after many attempts
		requests int32         // 0: any number
	}{
		"a wrong sum":               {want: maxLastingPause},
		"an unknown tag":            {answer("/manifests/", 404, ""), maxLastingPause, 0},
		"a rate limit":              {answer("/manifests/", 429, ""), maxLastingPause, 0},
		"an outage":                 {imagetest.Down, maxOutagePause, 0},
		"Retry-After at the start":  {answer("/", 503, "7200"), 2 * time.Hour, 1},
		"Retry-After for the image": {answer("/manifests/", 429, "7200"), 2 * time.Hour, 2},
		"Retry-After for a layer":   {answer("/blobs/", 429, "7200"), 2 * time.Hour, 3},
		"Retry-After as a date":     {answer("/manifests/", 429, inTwoHours), 2 * time.Hour, 2},
		"Retry-After of a year":     {answer("/manifests/", 429, "31536000"), maxRetryAfter, 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			reg, d := publish(t, imageOf(archive(binary)))
			d.SHA256 = strings.Repeat("0", 64)
			reg.SetFault(c.fault)
			err := newDirectory(plugin.Config{Directory: t.TempDir()}).Install(t.Context(), d, nil)
			pause := time.Second
			for range 30 {
				pause = nextPause(pause, err)
			}
			if pause > c.want || pause < c.want/2 {
				t.Errorf("got a pause of %v after %v, want %v", pause, err, c.want)
			}
			if got := reg.Requests.Load(); c.requests != 0 && got != c.requests {
				t.Errorf("got %d requests, want %d", got, c.requests)
			}
		})
	}
}
