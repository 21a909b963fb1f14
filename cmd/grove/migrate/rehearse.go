package migrate

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

// rehearse writes an object to the server for rehearsals, and returns how it reads back.
func (m *migration) rehearse(name, path string, body object) (object, error) {
	if restrictions := field.Unenforceable(body); len(restrictions) > 0 {
		return nil, unenforceable(restrictions)
	}
	if err := m.post(m.stage, name, writeRoute(path, body), body); err != nil {
		return nil, err
	}
	return m.read(m.stage, path, nil)
}

// post writes to a route for the named object, and reports the warnings of the answer.
func (m *migration) post(c *client.Client, name, path string, body object) error {
	plugin, isPlugin := m.pluginAt(path)
	a, err := m.call(c, http.MethodPost, path, nil, plugin.encode(body))
	if err != nil {
		return err
	}
	for _, text := range object(a.Fields).texts("warnings") {
		switch {
		case (c == m.stage || isPlugin) && strings.HasPrefix(text, ignoredWarning): // reading the object back shows these fields
		case strings.HasPrefix(text, issuerWarning): // copyProvider says what to do about the issuer
		case isAdvice(text):
			m.add(m.advice, name, text)
		default:
			m.differ(Warning, name, text)
		}
	}
	return nil
}

const (
	ignoredWarning = "Endpoint ignored these unrecognized parameters"
	issuerWarning  = "The issuer is the address of one node"
)

var (
	// adviceTexts match the warnings of settings that have the same effect at the old server.
	adviceTexts = lazyregexp.New(strings.Join([]string{
		`^path "`, `^this policy has no path`, `^further warnings`, `^there are too many rules`,
		`^the text has the control`,                                    // policies
		`is greater than (the|system)`, `does not specify an audience`, // roles
		`sent in clear text`, `^insecure_tls`, `^userfilter`, `^ocsp_cache_size`, // configurations of login methods
		`^allowed_domains allows nothing`, `^A template has no effect`, `^The CRLs are empty`, `^No CRL of`, // PKI
		`grant access in the new namespace`,                                            // namespaces
		`^The quota is stored`, `^only a final \*`, `^all namespaces share the quotas`, // quotas
	}, "|"))
	// groveTexts match those warnings of a policy's rules that are about Grove.
	groveTexts = lazyregexp.New(`in Grove|is not a selector|does not match yet`)
)

func isAdvice(warning string) bool {
	return adviceTexts.MatchString(warning) && !groveTexts.MatchString(warning)
}

// restrictingName matches the names of settings that restrict something, as Vault chooses them.
var restrictingName = lazyregexp.New(`bound|bind|allowed|deny|denied|requir|cidr|mfa|` +
	`restrict|approv|control_group|max_age|max_ttl|num_uses|enforce|template_claims`)

// unknownFields returns the sorted fields of old that have a value, and for which known is false.
func unknownFields(old object, known func(key string) bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(old)), func(key string) bool {
		return known(key) || isUnset(old[key])
	})
}

// checkFields reports the fields of old that have a value and are not among the known ones.
func (m *migration) checkFields(name string, old object, known ...[]string) {
	all := slices.Concat(known...)
	for _, key := range unknownFields(old, func(key string) bool { return slices.Contains(all, key) }) {
		m.differ(UnknownField, name, "Grove does not have the field "+key+".")
	}
}

// checkValues reports the fields that Grove shows with another value than the old server.
func (m *migration) checkValues(name string, old, shown object) {
	for _, key := range old.differences(shown) {
		m.differ(ChangedField, name, fmt.Sprintf("%s is %s at the old server, and %s in Grove.",
			key, showValue(old[key]), showValue(shown[key])))
	}
}

func showValue(v any) string {
	text, _ := json.Marshal(v) // it was decoded from JSON
	return fmt.Sprintf("%.200s", text)
}
