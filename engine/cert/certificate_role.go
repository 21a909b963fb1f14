package cert

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/internal/pemfile"
)

// entry is the stored form of certs/NAME: trusted certificates, constraints and token parameters.
type entry struct {
	engine.TokenParams
	Deprecated  engine.DeprecatedParams `json:"old,omitzero"`
	Certificate string                  `json:"certificate"` // regular PEM
	DisplayName string                  `json:"display_name"`
	// Allowed holds the glob patterns of each field in nameConstraints.
	Allowed map[string][]string `json:"allowed,omitempty"`
	// Required lists mandatory extensions as "OID:pattern" or "hex:OID:pattern".
	Required []string `json:"required_extensions,omitempty"`
	// Metadata lists the OIDs of the extensions that are copied into the token's metadata.
	Metadata []string   `json:"allowed_metadata_extensions,omitempty"`
	OCSP     ocspConfig `json:"ocsp,omitzero"`
	name     string
}

func nameOf(rq *engine.Request) string { return strings.ToLower(rq.Text("name")) }

// loadEntry returns the named entry, or nil if it does not exist.
func loadEntry(tx *engine.Tx, name string) (*entry, error) {
	return engine.LoadOrNil(tx, "cert/"+name, &entry{name: name})
}

func readEntry(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	e, err := loadEntry(rq.Storage, nameOf(rq))
	if e == nil {
		return nil, cmp.Or(err, engine.ErrNotFound)
	}
	data := map[string]any{
		"certificate": e.Certificate, "display_name": e.DisplayName, "required_extensions": engine.OrEmpty(e.Required),
		"allowed_metadata_extensions": engine.OrEmpty(e.Metadata),
	}
	for field := range nameConstraints {
		data[field] = engine.OrEmpty(e.Allowed[field])
	}
	e.Show(data)
	e.Deprecated.Show(data)
	e.OCSP.show(data)
	return &engine.Response{Data: data}, nil
}

// writeEntry creates or updates an entry.
func writeEntry(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	e, err := loadEntry(rq.Storage, nameOf(rq))
	if err != nil {
		return nil, err
	}
	if e == nil {
		if err := checkCapacity(rq); err != nil {
			return nil, err
		}
		e = &entry{name: nameOf(rq), OCSP: ocspConfig{Retries: defaultRetries}}
	}
	if err := e.Update(rq.Values); err != nil {
		return nil, err
	}
	if err := e.Deprecated.Update(rq.Values, &e.TokenParams); err != nil {
		return nil, err
	}
	if !rq.Has("ttl") && !rq.Has("token_ttl") && rq.Has("lease") {
		e.TTL, e.Deprecated.TTL = rq.Seconds("lease"), rq.Seconds("lease")
	}
	if err := e.CheckTTLs("ttl should be shorter than max_ttl"); err != nil {
		return nil, err
	}
	if err := e.applyFields(rq.Values); err != nil {
		return nil, err
	}
	if err := e.OCSP.applyFields(rq.Values); err != nil {
		return nil, err
	}
	markChange(rq.Storage)
	return &engine.Response{Warnings: e.warnings(&rq.Mount)}, rq.Storage.Save("cert/"+e.name, e)
}

func deleteEntry(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	markChange(rq.Storage)
	rq.Storage.Delete("cert/" + nameOf(rq))
	return nil, nil
}

// applyFields validates and applies the certificates and constraints that are present in v.
func (e *entry) applyFields(v engine.Values) error {
	if v.Has("certificate") {
		e.Certificate = string(pemfile.Normalize(v.Text("certificate")))
	}
	engine.Set(v, "display_name", &e.DisplayName)
	engine.Set(v, "required_extensions", &e.Required)
	engine.Set(v, "allowed_metadata_extensions", &e.Metadata)
	e.DisplayName = cmp.Or(e.DisplayName, e.name)
	for field := range nameConstraints {
		if v.Has(field) {
			if e.Allowed == nil {
				e.Allowed = map[string][]string{}
			}
			e.Allowed[field] = v.Strings(field)
		}
	}
	for _, text := range e.Required {
		if _, ok := parseRequiredExtension(text); !ok {
			return engine.Invalid("required_extensions: %q is neither OID:PATTERN nor hex:OID:PATTERN", text)
		}
	}
	_, err := parseTrusted(e.Certificate)
	return err
}

// warnings returns a warning for each TTL that exceeds the mount's maximum.
func (e *entry) warnings(mount *engine.Mount) []string {
	var all []string
	warn := func(field string, d, limit time.Duration) {
		if d > limit {
			all = append(all, "Given "+field+" of "+d.String()+" is greater than the mount or system maximum of "+
				limit.String()+": tokens are limited to that maximum")
		}
	}
	warn("ttl", e.TTL, mount.MaxTTL)
	warn("max_ttl", e.MaxTTL, mount.MaxTTL)
	warn("period", e.Period, mount.MaxTTL)
	return all
}
