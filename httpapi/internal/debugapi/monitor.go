package debugapi

import (
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

const (
	// maxMonitors bounds the streams, which hold no request slot. Each one formats every line again.
	maxMonitors = 16
	// idleCheck is how often a stream without lines checks its caller, and extends its deadline.
	idleCheck = time.Second
)

var (
	monitorFields = engine.Fields{"log_level": engine.Text, "log_format": engine.Text, "seconds": engine.Seconds}

	errTooManyMonitors = apierror.New(http.StatusServiceUnavailable,
		fmt.Sprintf("%d clients follow the log of this node already: end one of them", maxMonitors))
)

// monitor streams the log. It refuses a stream that cannot begin while the response can still have a status.
func (a *API) monitor(rq *request.Context) (*wire.Response, error) {
	level, format := rq.Fields.Text("log_level"), rq.Fields.Text("log_format")
	if err := a.checkStream(rq, level, format); err != nil {
		return nil, err
	}
	if a.monitors.Load() >= maxMonitors {
		return nil, errTooManyMonitors
	}
	write := func(w io.Writer) error {
		defer a.monitors.Add(-1)
		if a.monitors.Add(1) > maxMonitors {
			return errTooManyMonitors
		}
		lines, stop, err := a.Log.Follow(level, format)
		if err == nil {
			defer stop()
			a.relay(rq, lines, w)
		}
		return err
	}
	headers := map[string]string{"Content-Type": "text/plain; charset=utf-8", "X-Accel-Buffering": "no"}
	return &wire.Response{Stream: &wire.Stream{Headers: headers, Write: write}}, nil
}

// checkStream refuses the mistakes that a monitor and a bundle have in common.
func (a *API) checkStream(rq *request.Context, level, format string) error {
	if rq.Input.WrapTTL > 0 || rq.Idempotency != nil {
		return apierror.BadRequest("the response of %s cannot be wrapped or have an Idempotency-Key", rq.Path)
	}
	_, stop, err := a.Log.Follow(level, format)
	if err != nil {
		return apierror.BadRequest("%v", err)
	}
	stop()
	return nil
}

// relay writes lines until the time is up, the node stops, or the client leaves or loses its permission.
func (a *API) relay(rq *request.Context, lines <-chan []byte, w io.Writer) {
	ctx, release := a.untilClosing(rq.Input.HTTP.Context())
	defer release()
	var end <-chan time.Time
	if d := rq.Fields.Seconds("seconds"); d > 0 {
		end = time.After(d)
	}
	idle := time.NewTicker(idleCheck)
	defer idle.Stop()
	for text := []byte(nil); readmit(rq) == nil; {
		if _, err := w.Write(text); err != nil { // the first write sends only the header
			return
		}
		select {
		case text = <-lines:
			for range len(lines) {
				text = append(text, <-lines...)
			}
		case <-idle.C:
			text = nil
		case <-end:
			return
		case <-ctx.Done():
			return
		}
	}
}
