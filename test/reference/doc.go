// Package reference generates docs/reference, and fails if the files there are out of date:
//
//	go test ./test/reference -update
//
// rewrites them. Routes come from httpapi/apidoc, commands from cmd/grove/cli, options from the
// decoders of cmd/grove/server with options.yaml, and metrics from httpapi/metric.
//
// Every example of a route runs against a server, with a token that has only the documented
// permission. Its response must conform to the server's OpenAPI document. The responses in the
// pages are recorded in testdata/responses.json, and are recorded again when their status, their
// fields or their fixed words change, or the examples that lead to them.
package reference
