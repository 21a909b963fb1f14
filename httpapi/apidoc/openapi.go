package apidoc

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// Document is an OpenAPI 3.0 document.
type Document struct {
	Catalog   *Catalog
	Version   string // of the server
	Note      string // a sentence that is added to the description
	Endpoints []Endpoint
}

// Title is the title of every Document.
const Title = "Grove API"

const documentDescription = "The routes of a Grove server. PUT is a synonym of POST. " +
	"Parameters are converted leniently: a duration can be a number of seconds, and a list a text with commas."

const securitySchemes = `{"token":{"type":"apiKey","in":"header","name":"X-Vault-Token"},` +
	`"bearer":{"type":"http","scheme":"bearer"},"client":{"type":"http","scheme":"basic"}}`

// security maps an access to its alternative security requirements.
var security = map[Access]string{
	ByPolicy: `[{"token":[]},{"bearer":[]}]`, AnyToken: `[{"token":[]},{"bearer":[]}]`,
	OptionalToken: `[{},{"token":[]},{"bearer":[]}]`,
	Public:        `[]`, ClientByPolicy: `[{"token":[]},{"bearer":[]},{"client":[]}]`, Client: `[{"client":[]}]`,
}

// The objects of OpenAPI that describe an operation.
type (
	operationObject struct {
		Summary     string                    `json:"summary,omitempty"`
		Tags        []string                  `json:"tags"`
		Security    json.RawMessage           `json:"security"`
		Parameters  []parameterObject         `json:"parameters,omitempty"`
		RequestBody *requestBodyObject        `json:"requestBody,omitempty"`
		Responses   map[string]responseObject `json:"responses"`
	}
	parameterObject struct {
		Name        string      `json:"name"`
		In          string      `json:"in"`
		Description string      `json:"description,omitempty"`
		Required    bool        `json:"required,omitempty"`
		Explode     *bool       `json:"explode,omitempty"`
		Schema      *jsonSchema `json:"schema"`
	}
	requestBodyObject struct {
		Content map[string]mediaObject `json:"content"`
	}
	responseObject struct {
		Description string                 `json:"description"`
		Content     map[string]mediaObject `json:"content,omitempty"`
	}
	mediaObject struct {
		Schema  *jsonSchema     `json:"schema,omitempty"`
		Example json.RawMessage `json:"example,omitempty"`
	}
)

const jsonMedia = "application/json"

// encodedOperation caches the part of an operation object that is equal for all mounts.
type encodedOperation struct {
	once    sync.Once
	members json.RawMessage            // without the braces
	objects map[string]json.RawMessage // the schemas that it refers to
}

// Write writes the document as JSON. It copies cached parts, so it needs little memory.
func (d *Document) Write(to io.Writer) error {
	w := bufio.NewWriterSize(to, 32<<10)
	fmt.Fprintf(w,
		`{"openapi":"3.0.3","info":{"title":%q,"version":%s,"description":%s},"servers":[{"url":"/v1"}],"paths":{`,
		Title, marshal(d.Version), marshal(joinSentences(documentDescription, d.Note)))
	byPath := map[string][]Endpoint{}
	for _, e := range d.Endpoints {
		byPath[e.openAPIPath()] = append(byPath[e.openAPIPath()], e)
	}
	objects, ids := map[string]json.RawMessage{}, map[string]int{}
	for i, path := range slices.Sorted(maps.Keys(byPath)) {
		if i > 0 {
			w.WriteByte(',')
		}
		fmt.Fprintf(w, "%s:{%s", marshal(path), pathMembers(byPath[path]))
		for _, e := range byPath[path] {
			encoded := e.encode(d.Catalog)
			maps.Copy(objects, encoded.objects)
			method := strings.ToLower(strings.Replace(e.Method, List, Get, 1))
			description := strings.TrimSpace(withoutLinks(e.Description + "\n\n" + e.PermissionText()))
			fmt.Fprintf(w, `,%q:{"operationId":%q,"description":%s,`, method, e.operationID(ids), marshal(description))
			w.Write(encoded.members)
			w.WriteByte('}')
		}
		if err := w.WriteByte('}'); err != nil {
			return err
		}
	}
	fmt.Fprintf(w, `},"components":{"securitySchemes":%s,"schemas":%s}}`, securitySchemes, marshal(objects))
	return w.Flush()
}

// openAPIPath returns the key of the path item. As in Vault, that of a list ends with a slash,
// because OpenAPI has no method LIST.
func (e Endpoint) openAPIPath() string {
	mount := (&url.URL{Path: e.Mount}).EscapedPath()
	if e.MountVariable != "" {
		mount = e.mountTable() + "{" + e.MountVariable + "}/"
	}
	return "/" + mount + strings.TrimPrefix(e.PolicyPath(), e.Mount)
}

// mountTable returns "auth/" for the mount of a login method, and "" otherwise.
func (e Endpoint) mountTable() string {
	if strings.HasPrefix(e.Mount, "auth/") {
		return "auth/"
	}
	return ""
}

// pathMembers returns the members of a path item other than its operations, with Vault's
// extensions.
func pathMembers(endpoints []Endpoint) json.RawMessage {
	item := struct {
		Parameters      []parameterObject `json:"parameters"`
		Sudo            bool              `json:"x-vault-sudo,omitempty"`
		Unauthenticated bool              `json:"x-vault-unauthenticated,omitempty"`
		Creates         bool              `json:"x-vault-createSupported,omitempty"`
	}{Parameters: []parameterObject{}}
	for _, e := range endpoints {
		p := e.Permission
		item.Sudo, item.Creates = item.Sudo || p.Sudo, item.Creates || p.Creates
		item.Unauthenticated = item.Unauthenticated || p.Access == Public || p.Access == OptionalToken
	}
	e := endpoints[0]
	variables := e.Variables
	if e.MountVariable != "" {
		path := strings.Trim(strings.TrimPrefix(e.Mount, e.mountTable()), "/")
		variables = append([]Parameter{{
			Name: e.MountVariable, Type: StringParameter, Required: true, Default: path, Text: "The path of the mount.",
		}}, variables...)
	}
	for _, v := range variables {
		item.Parameters = append(item.Parameters, v.object("path"))
	}
	return withoutBraces(marshal(item))
}

func withoutBraces(object json.RawMessage) json.RawMessage { return object[1 : len(object)-1] }

func notInOperationID(r rune) bool { return (r < 'a' || r > 'z') && (r < '0' || r > '9') }

// operationID returns a name such as "post-auth-token-create". taken counts the earlier names.
func (e Endpoint) operationID(taken map[string]int) string {
	id := strings.Join(strings.FieldsFunc(strings.ToLower(e.Method+" "+e.FullPath()), notInOperationID), "-")
	if taken[id]++; taken[id] > 1 {
		id += "_" + strconv.Itoa(taken[id])
	}
	return id
}

func (p *Parameter) object(in string) parameterObject {
	o := parameterObject{
		Name: p.Name, In: in, Description: withoutLinks(p.Meaning()), Required: p.Required, Schema: p.schema(),
	}
	if p.Type == ListParameter {
		o.Explode = new(false)
	}
	return o
}

func (op *Operation) encode(c *Catalog) *encodedOperation {
	encoded := op.openAPI
	encoded.once.Do(func() {
		schemas := &schemaBuilder{catalog: c, objects: map[string]*jsonSchema{}}
		o := operationObject{
			Summary: withoutLinks(op.Summary), Tags: []string{op.Page.Title},
			Security:  json.RawMessage(security[op.Permission.Access]),
			Responses: op.responseObjects(schemas),
		}
		if op.Method == List {
			list := &jsonSchema{Type: "string", Enum: []string{"true"}}
			o.Parameters = append(o.Parameters, parameterObject{
				Name: "list", In: "query", Description: "Makes the request a list.", Required: true, Schema: list,
			})
		}
		if op.HasBody() {
			o.RequestBody = op.requestBodyObject()
		}
		if !op.HasBody() || op.Body == File {
			for _, p := range op.Parameters {
				o.Parameters = append(o.Parameters, p.object("query"))
			}
		}
		encoded.members, encoded.objects = withoutBraces(marshal(o)), map[string]json.RawMessage{}
		for name, schema := range schemas.objects {
			encoded.objects[name] = marshal(schema)
		}
	})
	return encoded
}

// requestBodyObject describes the body of a POST or PATCH. It returns nil if there is none.
func (op *Operation) requestBodyObject() *requestBodyObject {
	mediaType, media := jsonMedia, mediaObject{Schema: bodySchema(op)}
	if len(op.Example.Fields) > 0 {
		media.Example = op.Example.Body()
	}
	switch {
	case op.Body == File:
		mediaType, media = "application/octet-stream", mediaObject{Schema: &jsonSchema{
			Type: "string", Format: "binary",
		}}
	case op.Method == Patch:
		mediaType = "application/merge-patch+json"
	case op.Body == AnyObject:
		media.Schema = &objectSchema
	case op.Body == Form:
		mediaType = "application/x-www-form-urlencoded"
	case len(op.Parameters) == 0:
		return nil
	}
	return &requestBodyObject{map[string]mediaObject{mediaType: media}}
}

func (op *Operation) responseObjects(schemas *schemaBuilder) map[string]responseObject {
	r := &op.Response
	errorSchema := schemas.ref("error")
	if access := op.Permission.Access; access == Client || access == ClientByPolicy {
		errorSchema = schemas.ref("oauth_error")
	}
	failure := map[string]mediaObject{jsonMedia: {Schema: errorSchema}}
	if r.AnyStatus {
		failure[jsonMedia] = mediaObject{Schema: &jsonSchema{AnyOf: []*jsonSchema{schemas.ofResponse(r), errorSchema}}}
		for _, mediaType := range r.Content {
			failure[mediaType] = mediaObject{}
		}
	}
	responses := map[string]responseObject{"default": {"The request failed.", failure}}
	for _, e := range op.Errors {
		responses[strconv.Itoa(e.Status)] = responseObject{withoutLinks(e.Text), failure}
	}

	success := responseObject{
		joinSentences("The request succeeded.", withoutLinks(r.Sentences(codeSpan))), map[string]mediaObject{},
	}
	if r.Fields != nil || r.Plain || r.Content == nil {
		success.Content[jsonMedia] = mediaObject{Schema: schemas.ofResponse(r)}
	}
	for _, mediaType := range r.Content {
		success.Content[mediaType] = mediaObject{}
	}
	if r.Status == http.StatusNoContent || r.MayBeEmpty {
		responses["204"] = responseObject{Description: "The request succeeded."}
	}
	if r.Status == http.StatusNoContent {
		responses["200"] = responseObject{"The request succeeded with warnings.", success.Content}
	} else {
		responses[strconv.Itoa(r.Status)] = success
	}
	return responses
}
