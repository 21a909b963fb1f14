package debugapi

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

const loggersPath = "sys/loggers"

var levelFields = engine.Fields{"level": engine.Text}

// loggerName returns the logger that the path names, or "" for all.
func loggerName(rq *request.Context) string {
	return strings.TrimPrefix(strings.TrimPrefix(rq.Path, loggersPath), "/")
}

func (a *API) readLevels(rq *request.Context) (*wire.Response, error) {
	levels, name := a.Log.Levels(), loggerName(rq)
	if name == "" {
		return wire.System(levels), nil
	}
	if level, ok := levels[name]; ok {
		return wire.System(map[string]string{name: level}), nil
	}
	return nil, apierror.BadRequest("logger %.64q not found: the loggers are %s", name,
		strings.Join(slices.Sorted(maps.Keys(levels)), ", "))
}

func (a *API) setLevel(rq *request.Context) (*wire.Response, error) {
	level := strings.TrimSpace(rq.Fields.Text("level"))
	if level == "" {
		return nil, apierror.BadRequest("level is required: trace, debug, info, warn and error are allowed")
	}
	return nil, a.changeLevel(rq, level)
}

func (a *API) resetLevel(rq *request.Context) (*wire.Response, error) {
	return nil, a.changeLevel(rq, "")
}

func (a *API) changeLevel(rq *request.Context, level string) error {
	if err := a.Log.SetLevel(loggerName(rq), level); err != nil {
		return apierror.BadRequest("%v", err)
	}
	rq.Node.Log.Info("changed the log level", "logger", cmp.Or(loggerName(rq), "all"),
		"level", cmp.Or(level, "as configured"))
	return nil
}
