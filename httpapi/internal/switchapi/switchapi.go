// Package switchapi serves the table of switches below sys/grove/switches.
//
// Contract: the package knows no single switch. A new one needs a constant and a line in
// fsm/internal/core/switches.go, a request.Switch in the family that enforces its rule, a line in
// httpapi/switches.go, and a section in docs/switches.md.
package switchapi

import (
	"net/http"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/paging"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

const basePath = "sys/grove/switches"

type table []request.Switch

// Routes returns the routes for the given rows.
func Routes(rows []request.Switch) []request.Route {
	t := table(rows)
	return []request.Route{
		{Path: basePath, Entrance: request.BySudo, Ops: request.Ops{acl.Read: request.Read(t.list)}},
		{Path: basePath + "/{name}", Entrance: request.BySudo, Ops: request.Ops{
			acl.Read: request.Query(engine.Fields{"name": engine.Text}, request.With(t.find, read)),
			acl.Update: request.Write(engine.Fields{"name": engine.Text, "enforce": engine.Boolean},
				request.With(t.find, write)),
		}},
		{Path: basePath + "/{name}/affected", Entrance: request.BySudo, Workload: request.LargeList, Ops: request.Ops{
			acl.Read: request.Query(engine.Fields{"name": engine.Text, "limit": engine.Integer},
				request.With(t.find, listAffected)),
		}},
	}
}

// find returns the row that the request names.
func (t table) find(rq *request.Context) (request.Switch, error) {
	var names []string
	for _, s := range t {
		if string(s.Name) == rq.Fields.Text("name") {
			return s, nil
		}
		names = append(names, string(s.Name))
	}
	return request.Switch{}, apierror.New(http.StatusNotFound,
		"there is no such switch; the switches are "+strings.Join(names, ", "))
}

func describe(rq *request.Context, s request.Switch) wire.Switch {
	return wire.Switch{Name: string(s.Name), Enforce: rq.Node.Enforces(s.Name), On: s.On, Off: s.Off}
}

func (t table) list(rq *request.Context) (*wire.Response, error) {
	var list wire.SwitchList
	for _, s := range t {
		list.Switches = append(list.Switches, describe(rq, s))
	}
	return wire.System(list), nil
}

func read(rq *request.Context, s request.Switch) (*wire.Response, error) {
	return wire.System(describe(rq, s)), nil
}

func write(rq *request.Context, s request.Switch) (*wire.Response, error) {
	return s.Set(rq)
}

func listAffected(rq *request.Context, s request.Switch) (*wire.Response, error) {
	limit, err := paging.Affected("objects").Read(rq.Fields)
	if err != nil {
		return nil, err
	}
	list := wire.SwitchEffects{Enforce: rq.Node.Enforces(s.Name), Objects: []wire.SwitchEffect{}}
	err = s.Affected(rq, func(e wire.SwitchEffect) {
		if list.Count++; list.Count <= limit {
			list.Objects = append(list.Objects, e)
		}
	})
	return wire.System(list), err
}
