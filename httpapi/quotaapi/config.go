package quotaapi

import (
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

func configRoutes() []request.Route {
	fields := engine.Fields{
		"enable_rate_limit_audit_logging": engine.Boolean, "enable_rate_limit_response_headers": engine.Boolean,
		"rate_limit_exempt_paths": engine.Strings, "absolute_rate_limit_exempt_paths": engine.Strings,
	}
	return []request.Route{
		{Path: basePath + "config", Ops: request.Ops{
			acl.Read:   request.Read(readConfig),
			acl.Update: request.Write(fields, writeConfig).Needs(quotaFeature),
		}},
	}
}

type configData struct {
	Audit          bool     `json:"enable_rate_limit_audit_logging"`
	Headers        bool     `json:"enable_rate_limit_response_headers"`
	Exempt         []string `json:"rate_limit_exempt_paths"`
	AbsoluteExempt []string `json:"absolute_rate_limit_exempt_paths"`
}

func readConfig(rq *request.Context) (*wire.Response, error) {
	c := rateQuotas(rq.Cluster()).Config()
	return wire.System(configData{c.Audit, c.Headers, wire.OrEmpty(c.Exempt), wire.OrEmpty(c.AbsoluteExempt)}), nil
}

// writeConfig changes only the given fields, so that turning on headers keeps sys/health exempt.
func writeConfig(rq *request.Context) (*wire.Response, error) {
	c := rateQuotas(rq.Cluster()).Config()
	engine.Set(rq.Fields, "enable_rate_limit_audit_logging", &c.Audit)
	engine.Set(rq.Fields, "enable_rate_limit_response_headers", &c.Headers)
	engine.Set(rq.Fields, "rate_limit_exempt_paths", &c.Exempt)
	engine.Set(rq.Fields, "absolute_rate_limit_exempt_paths", &c.AbsoluteExempt)
	c.Exempt, c.AbsoluteExempt = cleanPaths(c.Exempt), cleanPaths(c.AbsoluteExempt)
	return nil, propose(rq, &fsm.ConfigureQuotas{Caller: rq.CommandCaller(), Config: c})
}

// cleanPaths drops leading slashes, and empty entries, which would exempt every path.
func cleanPaths(paths []string) (clean []string) {
	for _, path := range paths {
		if path = strings.TrimLeft(strings.TrimSpace(path), "/"); path != "" {
			clean = append(clean, path)
		}
	}
	return clean
}
