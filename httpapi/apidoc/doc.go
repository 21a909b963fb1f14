// Package apidoc describes the routes of the API. It joins the route tables with the prose in
// pages/, and renders the result as OpenAPI and as the text of path-help. test/reference renders
// the same Catalog as the pages of docs/reference, and runs every example against a server.
//
// Contract: methods, paths, permissions, and the names and types of parameters come from the route
// tables. A page adds only meanings, responses and examples. A difference between the two is one of
// Catalog.Problems, which a test refuses. The pages are parsed by Build, so they cost nothing until
// a client asks for help.
//
// # How to document a route
//
// Add an entry to the routes of a file in pages/, or of an engine's reference.yaml, and run
// `go test ./test/reference -update`:
//
//	routes:
//	  - route: POST sys/grove/locks/{name}
//	    summary: Creates or replaces a lock.
//	    description: Further sentences, in Markdown.
//	    parameters:
//	      name: (example team-a) The name of the lock.
//	      filter: (required) Selects the tokens.
//	    data:
//	      tokens: (integer; optional) The number of matching tokens.
//	    errors:
//	      409: The number of matching tokens differs from `expect`.
//	    example: {filter: 'meta.team == "a"'}
//
// routeSource lists all keys of an entry. The text of a parameter comes from the entry, from the
// entry that it is like, from the parameters of the page, from the engine.Schema of the path, or
// from pages/common.yaml, in this order. It may start with attributes:
//
//	required       the request fails without it
//	default VALUE  the value if it is omitted
//	example VALUE  the value of a path variable in examples
//	secret         reads do not return it
//	compat         it is deprecated or has no effect
//	type TYPE      overrides the type of a text that the handler parses itself
//	direct         the handler reads it from the request, not from a field table; needs a type
//
// A field of a response starts with its type, and with "optional" if it may be absent. The types
// are string, integer, number, boolean, seconds, time, object, any, "list of TYPE", "map of TYPE"
// and the objects of any page, each perhaps followed by "or null". The field "*" stands for all
// other names, and "+" includes the fields of an object.
//
// In an example, a text in angle brackets, such as <accessor>, stands for a value that
// test/reference supplies. Without a fixture of that name, it is the field of that name in the
// latest response of the page that has one.
package apidoc
