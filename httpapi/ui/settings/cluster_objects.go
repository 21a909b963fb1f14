package settings

import (
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/httpapi/gatewayapi"
	"github.com/tokengrove/grove/httpapi/searchapi"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// The areas whose objects belong to no mount. Their routes lie below sys/grove and need sudo.
var (
	gateways = &area{table: "grove/gateways", schema: gatewayapi.Schema, Link: page.Link{
		Group: page.CustomersGroup, Label: "Gateways", URL: "/ui/gateways", Icon: "gateway",
		Needs: page.Need("sys/grove/gateways/", "list", "sudo"),
	}}
	notices = &area{table: "grove/notices", schema: searchapi.NoticeSchema, Link: page.Link{
		Group: page.TokensGroup, Label: "Notices", URL: "/ui/notices", Icon: "bell",
		Needs: page.Need("sys/grove/notices/", "list", "sudo"),
	}}
)

// Kind returns the noun of the objects if they belong to no mount, and otherwise "".
func (a *area) Kind() string {
	if a.schema == nil {
		return ""
	}
	return a.schema.Noun
}

// summary holds the fields of a gateway or a notice that pages show outside of its form.
type summary struct {
	Name string

	Preset     string
	PathPrefix string `json:"path_prefix"`
	Charge     bool

	Filter, URL string
	// Mount, Role and CertificateName are empty in a notice of tokens.
	Subject, Mount, Role string
	CertificateName      string `json:"certificate_name"`
	Before               int64  // seconds
	Sent                 uint64
	LastError            string `json:"last_error"`
}

// LeadTime returns how long before the end of a token a notice is sent.
func (s *summary) LeadTime() time.Duration { return time.Duration(s.Before) * time.Second }

// PolicyPrefix returns the prefix of a gateway as a policy matches it for every host.
func (s *summary) PolicyPrefix() string { return strings.ReplaceAll(s.PathPrefix, "{host}", "+") }

// readSummaries returns the objects that the user may read, by name.
func (col *collection) readSummaries(c *page.Context, names []string) map[string]*summary {
	needs := make([]page.Permission, len(names))
	for i, name := range names {
		needs[i] = col.need(name, "read")
	}
	all := map[string]*summary{}
	for i, readable := range c.CanEach(needs...) {
		if s := (&summary{Name: names[i]}); readable && c.Read(col.ObjectPath(s.Name), nil, s) == nil {
			all[s.Name] = s
		}
	}
	return all
}

// Summary returns the stored state of the edited object, nil for a new one.
func (e *editor) Summary() (*summary, error) {
	if !e.Exists {
		return nil, nil
	}
	s := &summary{Name: e.Name}
	data, err := json.Marshal(e.stored)
	if err != nil {
		return nil, err
	}
	return s, json.Unmarshal(data, s)
}

// refusePastedToken keeps the value of a token out of a stored filter.
func refusePastedToken(body map[string]any) error {
	if text, _ := body["filter"].(string); filter.HasMintedToken(text) {
		return page.Errorf(http.StatusBadRequest,
			"The filter contains a token, which must not be stored. Use its accessor.")
	}
	return nil
}
