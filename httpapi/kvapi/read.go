package kvapi

import (
	"encoding/json"
	"net/http"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var (
	readFields    = engine.Fields{"version": engine.Integer, "after_version": engine.Integer, "wait": engine.Seconds}
	subkeysFields = engine.Fields{"version": engine.Integer, "depth": engine.Integer}
)

// readData reads a version. API.Await has already waited, if the request asks for that.
func readData(rq *request.Context) (*wire.Response, error) {
	if err := checkWait(rq.Fields); err != nil {
		return nil, err
	}
	return readVersion(rq, "data", func(value []byte) ([]byte, error) { return value, nil })
}

// readSubkeys reads the structure of a version without its values.
func readSubkeys(rq *request.Context) (*wire.Response, error) {
	return readVersion(rq, "subkeys", func(value []byte) ([]byte, error) {
		data, err := decode(rq, value)
		if err != nil {
			return nil, err
		}
		removeValues(data, rq.Fields.Integer("depth"))
		return json.Marshal(data)
	})
}

// removeValues replaces all values by null, except objects with fields. It keeps depth levels, or
// all of them if depth is 0.
func removeValues(data map[string]any, depth int64) {
	for name, v := range data {
		if inner, _ := v.(map[string]any); len(inner) > 0 && (depth == 0 || depth > 1) {
			removeValues(inner, max(depth-1, 0))
		} else {
			data[name] = nil
		}
	}
}

// readVersion answers with the requested version, after show has converted its value. A deleted or
// destroyed version is a 404 that still describes the version.
func readVersion(rq *request.Context, field string, show func(value []byte) ([]byte, error)) (*wire.Response, error) {
	t, err := tableOf(rq)
	if err != nil {
		return nil, err
	}
	p := pathOf(rq)
	s, _ := t.Secret(p.Name)
	number := s.Current
	if asked := rq.Fields.Integer("version"); asked > 0 {
		number = uint64(asked)
	}
	v, ok := t.Version(p.Name, number)
	if !ok || number == 0 {
		return nil, apierror.ErrNotFound
	}
	custom, err := openCustomMetadata(rq.Node, t, &p, &s)
	if err != nil {
		return nil, err
	}
	if !v.Readable(rq.State.Now) {
		rs := versionResponse(rq.Clock().Calendar(), field, null, &v, custom)
		rs.Status = http.StatusNotFound
		return rs, nil
	}
	value, err := openForResponse(rq, &p, &v)
	if err == nil {
		value, err = show(value)
	}
	if err != nil {
		return nil, err
	}
	rq.Outcome.Secret = request.AuditedSecret{Version: number, Old: number != s.Current, Value: value}
	return versionResponse(rq.Clock().Calendar(), field, value, &v, custom), nil
}
