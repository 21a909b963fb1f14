package sshca

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/tokengrove/grove/engine"
)

const rolePrefix = "role/"

// The values of key_type.
const (
	caRole  = "ca"
	otpRole = "otp"
)

const (
	defaultPort      = 22
	defaultNotBefore = 30 * time.Second
	// maxFlaws bounds the advice about options and extensions, which travels in headers.
	maxFlaws = 8
)

// role decides what callers get. Its lists are texts with commas, and are stored as they were written.
type role struct {
	KeyType      string        `json:"key_type"`
	DefaultUser  string        `json:"default_user,omitempty"`
	AllowedUsers string        `json:"allowed_users,omitempty"`
	TTL          time.Duration `json:"ttl,omitempty"`
	MaxTTL       time.Duration `json:"max_ttl,omitempty"`

	// The settings of one-time passwords.
	CIDRList        string `json:"cidr_list,omitempty"`
	ExcludeCIDRList string `json:"exclude_cidr_list,omitempty"`
	Port            int64  `json:"port,omitempty"`

	// The settings of certificates.
	AllowUser              bool              `json:"allow_user,omitempty"`
	AllowHost              bool              `json:"allow_host,omitempty"`
	DefaultUserTemplate    bool              `json:"default_user_template,omitempty"`
	AllowedUsersTemplate   bool              `json:"allowed_users_template,omitempty"`
	AllowedDomains         string            `json:"allowed_domains,omitempty"`
	AllowedDomainsTemplate bool              `json:"allowed_domains_template,omitempty"`
	AllowBareDomains       bool              `json:"allow_bare_domains,omitempty"`
	AllowSubdomains        bool              `json:"allow_subdomains,omitempty"`
	AllowEmptyPrincipals   bool              `json:"allow_empty_principals,omitempty"`
	AllowCommas            bool              `json:"allow_commas,omitempty"`
	AllowedOptions         string            `json:"allowed_options,omitempty"`
	DefaultOptions         map[string]string `json:"default_options,omitempty"`
	AllowedExtensions      string            `json:"allowed_extensions,omitempty"`
	DefaultExtensions      map[string]string `json:"default_extensions,omitempty"`
	ExtensionsTemplate     bool              `json:"extensions_template,omitempty"`
	AllowKeyIDs            bool              `json:"allow_key_ids,omitempty"`
	KeyIDFormat            string            `json:"key_id_format,omitempty"`
	KeyLengths             keyLengths        `json:"key_lengths,omitempty"`
	Algorithm              string            `json:"algorithm,omitempty"`
	NotBefore              time.Duration     `json:"not_before,omitempty"`
	IssuerRef              string            `json:"issuer_ref,omitempty"`
	RevokeWithToken        bool              `json:"revoke_with_token,omitempty"`
}

// texts returns the text fields of the role's type, by their names in the API.
func (r *role) texts() map[string]*string {
	texts := map[string]*string{"default_user": &r.DefaultUser, "allowed_users": &r.AllowedUsers}
	if r.KeyType == otpRole {
		texts["cidr_list"], texts["exclude_cidr_list"] = &r.CIDRList, &r.ExcludeCIDRList
		return texts
	}
	maps.Copy(texts, map[string]*string{
		"allowed_domains": &r.AllowedDomains, "allowed_critical_options": &r.AllowedOptions,
		"allowed_extensions": &r.AllowedExtensions, "key_id_format": &r.KeyIDFormat,
		"algorithm_signer": &r.Algorithm, "issuer_ref": &r.IssuerRef,
	})
	return texts
}

// flags returns the boolean fields of a role for certificates, by their names in the API.
func (r *role) flags() map[string]*bool {
	return map[string]*bool{
		"allow_user_certificates": &r.AllowUser, "allow_host_certificates": &r.AllowHost,
		"default_user_template": &r.DefaultUserTemplate, "allowed_users_template": &r.AllowedUsersTemplate,
		"allowed_domains_template": &r.AllowedDomainsTemplate, "default_extensions_template": &r.ExtensionsTemplate,
		"allow_bare_domains": &r.AllowBareDomains, "allow_subdomains": &r.AllowSubdomains,
		"allow_empty_principals": &r.AllowEmptyPrincipals, "allow_commas_in_identity_templates": &r.AllowCommas,
		"allow_user_key_ids": &r.AllowKeyIDs, "revoke_with_token": &r.RevokeWithToken,
	}
}

// parseRole builds a role from the fields of a write, which replaces all settings.
func parseRole(v engine.Values) (*role, error) {
	r := &role{KeyType: strings.ToLower(v.Text("key_type")), TTL: v.Seconds("ttl"), MaxTTL: v.Seconds("max_ttl")}
	switch {
	case r.KeyType == "":
		return nil, engine.Invalid("missing key type: set key_type to ca or otp")
	case r.KeyType != caRole && r.KeyType != otpRole:
		return nil, engine.Invalid("invalid key type %.64q: set key_type to ca or otp", r.KeyType)
	case r.MaxTTL != 0 && r.TTL > r.MaxTTL:
		return nil, engine.Invalid("ttl must not be greater than max_ttl")
	}
	for name, text := range r.texts() { // order: independent assignments
		*text = v.Text(name)
	}
	if r.KeyType == otpRole {
		r.Port = cmp.Or(v.Integer("port"), defaultPort)
		return r, r.checkOTPSettings()
	}
	return r, r.setCASettings(v)
}

// adviseOfUnusedFields names the settings that have no effect in a role of the type. Clients send
// all fields that they know, so a field with its default is left out.
func adviseOfUnusedFields(v engine.Values, keyType string) (advice []string) {
	used := (&engine.Schema{Groups: roleSchema.GroupsOf(keyType)}).Kinds()
	for _, name := range slices.Sorted(maps.Keys(v)) {
		value := reflect.ValueOf(v[name])
		isEmpty := value.IsZero() || value.Kind() == reflect.Map && value.Len() == 0
		switch {
		case used[name] != 0, isEmpty, slices.Contains(harmlessFields, name):
		case v[name] == unusedDefaults[name]:
		default:
			advice = append(advice, fmt.Sprintf("%s has no effect in a role with the key_type %s.", name, keyType))
		}
	}
	return advice
}

// harmlessFields belong to no group of roleSchema, and restrict nothing.
var harmlessFields = []string{"role", "key_type", "key_bits", "allow_empty_principals"}

var unusedDefaults = engine.Values{
	"port": int64(defaultPort), "not_before_duration": defaultNotBefore, "algorithm_signer": defaultRef,
	"issuer_ref": defaultRef,
}

var signatureAlgorithms = []string{defaultRef, ssh.KeyAlgoRSASHA256, ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSA}

func (r *role) setCASettings(v engine.Values) (err error) {
	for name, flag := range r.flags() { // order: independent assignments
		*flag = v.Boolean(name)
	}
	r.Algorithm, r.IssuerRef = cmp.Or(r.Algorithm, defaultRef), cmp.Or(r.IssuerRef, defaultRef)
	r.DefaultOptions, r.DefaultExtensions = v.Pairs("default_critical_options"), v.Pairs("default_extensions")
	r.NotBefore = defaultNotBefore
	engine.Set(v, "not_before_duration", &r.NotBefore)
	switch {
	case !r.AllowUser && !r.AllowHost:
		return engine.Invalid("either allow_user_certificates or allow_host_certificates must be true")
	case !slices.Contains(signatureAlgorithms, r.Algorithm):
		return engine.Invalid("algorithm_signer must be one of %s", strings.Join(signatureAlgorithms, ", "))
	}
	if r.KeyLengths, err = parseKeyLengths(v.Object("allowed_user_key_lengths")); err != nil {
		return err
	}
	return cmp.Or(checkPermissions("default_critical_options", r.DefaultOptions),
		checkPermissions("default_extensions", r.DefaultExtensions), r.checkTemplates())
}

// principalLists returns the lists of principals of a role for certificates.
func (r *role) principalLists() (defaultUsers, users, domains principalList) {
	// The default users are checked against the allowed ones, so a comma in a value grants nothing.
	return principalList{"default_user", r.DefaultUser, r.DefaultUserTemplate, true, false},
		principalList{"allowed_users", r.AllowedUsers, r.AllowedUsersTemplate, r.AllowCommas, false},
		principalList{"allowed_domains", r.AllowedDomains, r.AllowedDomainsTemplate, r.AllowCommas, r.AllowSubdomains}
}

func (r *role) checkTemplates() error {
	defaultUsers, users, domains := r.principalLists()
	for _, list := range []principalList{defaultUsers, users, domains} {
		for _, entry := range splitList(list.text) {
			if err := engine.CheckTemplate(entry); err != nil && list.isTemplate {
				return engine.Invalid("%s: %v", list.field, err)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(r.DefaultExtensions)) {
		if err := engine.CheckTemplate(r.DefaultExtensions[name]); err != nil && r.ExtensionsTemplate {
			return engine.Invalid("default_extensions: %v", err)
		}
	}
	return nil
}

// advice names the settings that are valid, but probably do not mean what the operator expects.
func (r *role) advice() (advice []string) {
	defaultUsers, users, domains := r.principalLists()
	for _, list := range []principalList{defaultUsers, users, domains} {
		if engine.HasTemplate(list.text) && !list.isTemplate {
			advice = append(advice, fmt.Sprintf("%s has a template, which counts as plain text without %[1]s_template.",
				list.field))
		}
		if strings.Contains(list.text, "*") && !list.allowsAll() {
			advice = append(advice, fmt.Sprintf(`%s has a "*", which matches other names only if it is the whole value.`,
				list.field))
		}
	}
	if r.AllowEmptyPrincipals {
		advice = append(advice, "allow_empty_principals has no effect: every certificate needs a principal.")
	}
	if r.Algorithm == ssh.KeyAlgoRSA {
		advice = append(advice, "algorithm_signer ssh-rsa uses SHA-1, which OpenSSH refuses since release 8.2.")
	}
	isUnknown := func(name string) bool { return keyTypes[name].family == "" }
	if slices.ContainsFunc(slices.Collect(maps.Keys(r.KeyLengths)), isUnknown) {
		advice = append(advice, fmt.Sprintf("allowed_user_key_lengths has an unknown type, which allows no key: use %v.",
			slices.Sorted(maps.Keys(keyTypes))))
	}
	flaws := repairPermissions(maps.Clone(r.DefaultOptions), maps.Clone(r.DefaultExtensions))
	return append(advice, flaws[:min(len(flaws), maxFlaws)]...)
}

// splitList returns the entries of a list with commas, without white space at their ends.
func splitList(text string) (entries []string) {
	for entry := range strings.SplitSeq(text, ",") {
		if entry = strings.TrimSpace(entry); entry != "" {
			entries = append(entries, entry)
		}
	}
	return entries
}

func setOf(entries []string) map[string]bool {
	set := make(map[string]bool, len(entries))
	for _, entry := range entries {
		set[entry] = true
	}
	return set
}

func writeRole(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	r, err := parseRole(rq.Values)
	if err != nil {
		return nil, err
	}
	if r.KeyType == caRole && !rq.Has("revoke_with_token") { // Vault's clients do not know the field
		before, err := loadRole(rq, rq.Text("role"))
		if err != nil {
			return nil, err
		}
		r.RevokeWithToken = before != nil && before.RevokeWithToken
	}
	if r.KeyType != otpRole {
		if err := removeFromZeroAddress(rq, rq.Text("role")); err != nil {
			return nil, err
		}
	}
	advice := append(adviseOfUnusedFields(rq.Values, r.KeyType), r.advice()...)
	return &engine.Response{Advice: advice}, rq.Storage.Save(rolePrefix+rq.Text("role"), r)
}

func loadRole(rq *engine.Request, name string) (*role, error) {
	return engine.LoadOrNil(rq.Storage, rolePrefix+name, &role{})
}

// requireRole loads a role that must have a type.
func requireRole(rq *engine.Request, name, keyType string) (*role, error) {
	switch r, err := loadRole(rq, name); {
	case err != nil:
		return nil, err
	case r == nil:
		return nil, engine.Invalid("unknown role: %.128s", name)
	case r.KeyType != keyType:
		return nil, engine.Invalid("role %s has the key_type %s, and this path needs %s", name, r.KeyType, keyType)
	default:
		return r, nil
	}
}

// findRoles returns the names of the roles that match. Its reads do not enter the transaction, which
// could not hold thousands of them.
func findRoles(rq *engine.Request, match func(string, *role) bool) (names []string, err error) {
	for _, name := range rq.Storage.Names(rolePrefix, "", math.MaxInt) {
		r, err := peekRole(rq, name)
		if err != nil {
			return nil, err
		}
		if match(name, r) {
			names = append(names, name)
		}
	}
	return names, nil
}

func peekRole(rq *engine.Request, name string) (*role, error) {
	r := &role{}
	stored, _ := rq.Storage.Peek(rolePrefix + name)
	if err := json.Unmarshal(stored, r); err != nil {
		return nil, fmt.Errorf("decoding role %s: %w", name, err)
	}
	return r, nil
}

func readRole(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	r, err := loadRole(rq, rq.Text("role"))
	if r == nil {
		return nil, cmp.Or(err, engine.ErrNotFound)
	}
	data := map[string]any{"key_type": r.KeyType}
	for name, text := range r.texts() { // order: fills a map
		data[name] = *text
	}
	// Vault has no lifetimes in the roles of one-time passwords, and its clients compare whole roles.
	if r.KeyType == caRole || r.TTL != 0 || r.MaxTTL != 0 {
		data["ttl"], data["max_ttl"] = engine.Whole(r.TTL), engine.Whole(r.MaxTTL)
	}
	if r.KeyType == otpRole {
		data["port"] = r.Port
		return &engine.Response{Data: data}, nil
	}
	for name, flag := range r.flags() { // order: fills a map
		data[name] = *flag
	}
	data["default_critical_options"], data["default_extensions"] = orEmpty(r.DefaultOptions), orEmpty(r.DefaultExtensions)
	data["allowed_user_key_lengths"], data["not_before_duration"] = orEmpty(r.KeyLengths), engine.Whole(r.NotBefore)
	return &engine.Response{Data: data}, nil
}

// orEmpty keeps a missing map from being encoded as null.
func orEmpty[V any](m map[string]V) map[string]V {
	if m == nil {
		return map[string]V{}
	}
	return m
}

func deleteRole(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	rq.Storage.Delete(rolePrefix + rq.Text("role"))
	return nil, removeFromZeroAddress(rq, rq.Text("role"))
}

func listRoles(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	names, info := rq.ListPage(rolePrefix), map[string]any{}
	for _, name := range names {
		r, err := peekRole(rq, name)
		if err != nil {
			return nil, err
		}
		summary := map[string]any{"key_type": r.KeyType}
		if r.KeyType == caRole {
			summary["issuer_ref"] = r.IssuerRef
		}
		info[name] = summary
	}
	return listWithInfo(names, info), nil
}
