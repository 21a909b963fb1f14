package sshca

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"uuid"

	"golang.org/x/crypto/ssh"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

const (
	authorityKey     = "authority"
	issuerPrefix     = storage.KeptPrefix + "issuer/" // and the ID
	privateKeyPrefix = storage.KeptPrefix + "private-key/"
	// deletedPrefix marks deleted issuers, whose entries a restore brings back. An import empties the
	// mark, because a restore would bring back a deleted mark too. Every change also writes authorityKey.
	deletedPrefix = fsm.EndedIssuerPrefix
	// noReplacementKey holds disable_replacement, which is true if it is absent. It is kept, so that no
	// restore lifts it.
	noReplacementKey = storage.KeptPrefix + "disable-replacement"
	defaultRef       = "default"
	// maxIssuers lets one transaction delete all issuers, with three writes each.
	maxIssuers = 1000
)

// issuer is the public part of a key that signs certificates.
type issuer struct {
	ID        string `json:"id"`
	Name      string `json:"name,omitempty"`
	PublicKey string `json:"public_key"` // as it was written, perhaps with a comment
}

// issuerID derives an ID from the key, so that an issuer that is imported again keeps its revocations.
func issuerID(key ssh.PublicKey) string {
	sum := sha256.Sum256(key.Marshal())
	return uuid.UUID(sum[:16]).String()
}

// authority holds the issuers of a mount.
type authority struct {
	Issuers []*issuer `json:"-"` // sorted by ID; each has an entry of its own
	Default string    `json:"default,omitempty"`
	// Deleted has the IDs of the most recently deleted issuers, whose certificates can still be revoked.
	Deleted []string `json:"deleted,omitempty"`
}

func loadAuthority(rq *engine.Request) (*authority, error) {
	a := &authority{}
	if _, err := rq.Storage.Load(authorityKey, a); err != nil {
		return a, err
	}
	for _, id := range rq.Storage.List(issuerPrefix) {
		if isDeleted(rq, id) {
			if !slices.Contains(a.Deleted, id) {
				a.Deleted = append(a.Deleted, id)
			}
			continue
		}
		is := &issuer{}
		if _, err := rq.Storage.Load(issuerPrefix+id, is); err != nil {
			return a, err
		}
		a.Issuers = append(a.Issuers, is)
	}
	return a, nil
}

func isDeleted(rq *engine.Request, id string) bool {
	mark, _ := rq.Storage.Peek(deletedPrefix + id)
	return len(mark) > 0
}

// find returns the issuer with an ID or a name, or nil. "" stands for the default issuer.
func (a *authority) find(ref string) *issuer {
	if ref == "" || strings.EqualFold(ref, defaultRef) {
		ref = a.Default
	}
	for _, is := range a.Issuers {
		if ref != "" && (is.ID == ref || is.Name == ref) {
			return is
		}
	}
	return nil
}

// resolveIssuer is like authority.find, and fails if there is no such issuer.
func resolveIssuer(rq *engine.Request, ref string) (*authority, *issuer, error) {
	a, err := loadAuthority(rq)
	is := a.find(ref)
	switch {
	case err != nil || is != nil:
		return a, is, err
	case ref != "" && ref != defaultRef:
		return nil, nil, engine.Invalid("unable to find an issuer with the name or ID %.128q", ref)
	case len(a.Issuers) > 0:
		return nil, nil, engine.Invalid("no default issuer currently configured: choose one at config/issuers")
	}
	// Terraform recognizes the first words.
	return nil, nil, engine.Invalid("keys haven't been configured yet: write config/ca to generate or import them")
}

var (
	issuerName = lazyregexp.New(`^\w([\w.-]{0,126}\w)?$`)
	uuidForm   = lazyregexp.New(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)
)

// saveIssuer stores an issuer under a name, unless the name could be mistaken for another reference.
func (a *authority) saveIssuer(rq *engine.Request, is *issuer, name string) error {
	switch other := a.find(name); {
	case name == "":
	case !issuerName.MatchString(name):
		return engine.Invalid("issuer_name must be at most 128 letters, digits and underscores, " +
			"with dashes and dots only inside")
	case strings.EqualFold(name, defaultRef) || uuidForm.MatchString(name):
		return engine.Invalid("issuer_name must be neither %q nor of the form of an ID", defaultRef)
	case other != nil && other != is:
		return engine.Invalid("issuer name already in use: %s", name)
	}
	is.Name = name
	return rq.Storage.Save(issuerPrefix+is.ID, is)
}

// remove deletes an issuer with its private key.
func (a *authority) remove(rq *engine.Request, is *issuer) {
	a.Issuers = slices.DeleteFunc(a.Issuers, func(other *issuer) bool { return other == is })
	a.Deleted = append(a.Deleted[max(0, len(a.Deleted)-maxIssuers):], is.ID)
	if a.Default == is.ID {
		a.Default = ""
	}
	rq.Storage.Delete(issuerPrefix + is.ID)
	rq.Storage.Delete(privateKeyPrefix + is.ID)
	rq.Storage.Put(deletedPrefix+is.ID, []byte("deleted"))
}

// openSigner returns the private key of an issuer.
func (is *issuer) openSigner(rq *engine.Request) (ssh.Signer, error) {
	sealed, _ := rq.Storage.Find(privateKeyPrefix + is.ID)
	private, err := rq.Open(privateKeyPrefix+is.ID, sealed)
	if err != nil {
		return nil, err
	}
	signer, err := ssh.ParsePrivateKey(private)
	if err != nil {
		return nil, fmt.Errorf("parsing the key of issuer %s: %w", is.ID, err)
	}
	return signer, nil
}

func (is *issuer) response() *engine.Response {
	return &engine.Response{Data: map[string]any{
		"issuer_id": is.ID, "issuer_name": is.Name, "public_key": is.PublicKey,
	}}
}

var issuerKeyFields = keySpecFields.With(engine.Fields{
	"private_key": engine.Text, "public_key": engine.Text, "generate_signing_key": engine.Boolean,
})

// generatesKey reports whether the issuerKeyFields ask for a new key.
func generatesKey(rq *engine.Request) bool {
	sendsKey := rq.Text("private_key") != "" || rq.Text("public_key") != ""
	return !sendsKey && (rq.Boolean("generate_signing_key") || !rq.Has("generate_signing_key"))
}

// obtainIssuerKey generates or checks the key that the issuerKeyFields describe. It returns the issuer
// and its private key in PEM.
func obtainIssuerKey(ctx context.Context, rq *engine.Request) (*issuer, []byte, error) {
	private, public := rq.Text("private_key"), rq.Text("public_key")
	switch {
	case generatesKey(rq):
		spec, err := requestedSpec(rq.Values)
		if err != nil {
			return nil, nil, err
		}
		key, err := generateKeyPair(ctx, rq, spec)
		if err != nil {
			return nil, nil, err
		}
		return &issuer{ID: issuerID(key.public), PublicKey: string(ssh.MarshalAuthorizedKey(key.public))}, key.private, nil
	case rq.Boolean("generate_signing_key"):
		return nil, nil, engine.Invalid("public_key and private_key must not be set when generate_signing_key is true")
	case private == "" || public == "":
		return nil, nil, engine.Invalid("missing public_key or private_key: send both, or neither to generate a key")
	}
	key, spec, err := parsePublicKey(public)
	if err != nil {
		return nil, nil, err
	}
	if spec.family == familyRSA && spec.bits < 2048 {
		return nil, nil, engine.Invalid("the RSA key of an issuer needs at least 2048 bits, got %d", spec.bits)
	}
	if private, err = asPrivatePEM(private); err != nil {
		return nil, nil, engine.Invalid("could not parse private_key: %v", err)
	}
	is := &issuer{ID: issuerID(key), PublicKey: asKeyLine(public, key)}
	return is, []byte(private), checkKeyPair(ctx, rq, private, key)
}

// errConfigured starts with the words that bank-vaults recognizes.
var errConfigured = engine.Invalid("keys are already configured; delete them before reconfiguring " +
	"only if no host trusts them. Read the present key at config/ca. To rotate it, write issuers/import/NAME, " +
	"let the hosts trust that key, and choose it at config/issuers")

// writeCA sets the first issuer of a mount. It accepts the same key again, because set-up scripts run
// more than once.
func writeCA(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	a, err := loadAuthority(rq)
	if err != nil {
		return nil, err
	}
	guarded := a.isGuarded(rq)
	if guarded && generatesKey(rq) {
		return nil, errConfigured
	}
	is, private, err := obtainIssuerKey(ctx, rq)
	if err != nil {
		return nil, err
	}
	if present := a.find(defaultRef); present != nil && present.ID == is.ID {
		return present.response(), nil
	}
	if guarded {
		return nil, errConfigured
	}
	return a.addIssuer(rq, is, private, "", true)
}

func refusesReplacement(rq *engine.Request) bool {
	stored, _ := rq.Storage.Find(noReplacementKey)
	return string(stored) != "false"
}

// isGuarded reports whether the mount has issuers that a repeated set-up must leave as they are.
func (a *authority) isGuarded(rq *engine.Request) bool {
	return len(a.Issuers) > 0 && refusesReplacement(rq)
}

// importIssuer adds an issuer. It refuses the requests whose repetition would change the keys of the mount.
func importIssuer(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	a, err := loadAuthority(rq)
	if err != nil {
		return nil, err
	}
	name, asDefault := rq.Text("issuer_name"), rq.Boolean("set_default")
	guarded := a.isGuarded(rq)
	if guarded && name == "" && generatesKey(rq) {
		return nil, engine.Invalid("keys are already configured: to generate a further one, give it a new issuer_name")
	}
	is, private, err := obtainIssuerKey(ctx, rq)
	switch {
	case err != nil:
		return nil, err
	case !guarded:
	case isDeleted(rq, is.ID):
		return nil, engine.Invalid("the issuer with this key was deleted, and hosts would trust it again: " +
			"if you want that, first write disable_replacement=false to config/issuers")
	case asDefault && a.find(is.ID) != nil && a.find(defaultRef) != nil && a.Default != is.ID:
		return nil, engine.Invalid("the mount has this key already, and another default issuer: " +
			"omit set_default, or change the default at config/issuers")
	}
	return a.addIssuer(rq, is, private, name, asDefault)
}

// addIssuer stores an issuer with its private key in PEM, unless the mount has that key.
func (a *authority) addIssuer(
	rq *engine.Request, is *issuer, private []byte, name string, asDefault bool,
) (*engine.Response, error) {
	var warnings []string
	switch existing := a.find(is.ID); {
	case existing != nil:
		is, warnings = existing, []string{"An issuer with this key exists already, and no second one was added."}
	case len(a.Issuers) >= maxIssuers:
		return nil, engine.Invalid("a mount may have %d issuers: delete one that hosts no longer trust", maxIssuers)
	default:
		sealed, err := rq.Seal(privateKeyPrefix+is.ID, private)
		if err != nil {
			return nil, err
		}
		rq.Storage.Put(privateKeyPrefix+is.ID, sealed)
		if isDeleted(rq, is.ID) {
			rq.Storage.Put(deletedPrefix+is.ID, nil)
		}
		a.Issuers = append(a.Issuers, is)
	}
	if err := a.saveIssuer(rq, is, cmp.Or(name, is.Name)); err != nil {
		return nil, err
	}
	if asDefault && a.Default != "" && a.Default != is.ID {
		warnings = append(warnings, fmt.Sprintf("This issuer replaces %s as the default. Hosts refuse its certificates "+
			"until they trust its key; config/issuers switches back.", a.Default))
	}
	if asDefault || len(a.Issuers) == 1 {
		a.Default = is.ID
	}
	rs := is.response()
	rs.Warnings = warnings
	return rs, rq.Storage.Save(authorityKey, a)
}

func readIssuer(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	_, is, err := resolveIssuer(rq, rq.Text("issuer_ref"))
	if err != nil {
		return nil, err
	}
	return is.response(), nil
}

func renameIssuer(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	a, is, err := resolveIssuer(rq, rq.Text("issuer_ref"))
	if err != nil {
		return nil, err
	}
	if rq.Has("issuer_name") {
		if err := a.saveIssuer(rq, is, rq.Text("issuer_name")); err != nil {
			return nil, err
		}
	}
	rs := is.response()
	rs.Warnings, err = warnOfRolesWithoutIssuer(rq, a)
	return rs, err
}

func deleteIssuer(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	a, err := loadAuthority(rq)
	is := a.find(rq.Text("issuer_ref"))
	if err != nil || is == nil {
		// The deletion has to reach the log: an undo may bring the issuer back.
		rq.Storage.Delete(issuerPrefix + rq.Text("issuer_ref"))
		return nil, err
	}
	a.remove(rq, is)
	warnings, err := warnOfRolesWithoutIssuer(rq, a)
	if err != nil {
		return nil, err
	}
	return &engine.Response{Warnings: warnings}, rq.Storage.Save(authorityKey, a)
}

func deleteAllIssuers(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	a, err := loadAuthority(rq)
	rq.Storage.DeletePrefix(issuerPrefix) // for the reason in deleteIssuer
	if err != nil || len(a.Issuers) == 0 {
		return nil, err
	}
	for _, is := range slices.Clone(a.Issuers) {
		a.remove(rq, is)
	}
	return nil, rq.Storage.Save(authorityKey, a)
}

// warnOfRolesWithoutIssuer names the roles that can no longer sign.
func warnOfRolesWithoutIssuer(rq *engine.Request, a *authority) ([]string, error) {
	names, err := findRoles(rq, func(_ string, r *role) bool {
		return r.KeyType == caRole && a.find(r.IssuerRef) == nil
	})
	if len(names) == 0 {
		return nil, err
	}
	return []string{fmt.Sprintf("These roles cannot sign, because their issuer_ref names no issuer: %.500s",
		strings.Join(names, ", "))}, err
}

func listIssuers(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	a, err := loadAuthority(rq)
	if err != nil {
		return nil, err
	}
	var ids []string
	info := map[string]any{}
	for _, is := range a.Issuers {
		if limit := rq.Integer("limit"); is.ID > rq.Text("after") && (limit <= 0 || int64(len(ids)) < limit) {
			ids = append(ids, is.ID)
			info[is.ID] = map[string]any{
				"issuer_name": is.Name, "is_default": is.ID == a.Default, "public_key": is.PublicKey,
			}
		}
	}
	return listWithInfo(ids, info), nil
}

func listWithInfo(keys []string, info map[string]any) *engine.Response {
	if len(keys) == 0 {
		return &engine.Response{}
	}
	return &engine.Response{Keys: keys, Data: map[string]any{"keys": keys, "key_info": info}}
}

var issuerConfigFields = engine.Fields{defaultRef: engine.Text, "disable_replacement": engine.Boolean}

func (a *authority) describeConfig(rq *engine.Request) *engine.Response {
	data := map[string]any{defaultRef: a.Default}
	if _, isSet := rq.Storage.Find(noReplacementKey); isSet {
		data["disable_replacement"] = refusesReplacement(rq)
	}
	return &engine.Response{Data: data}
}

func readDefaultIssuer(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	if _, isSet := rq.Storage.Find(noReplacementKey); isSet { // the setting may precede the first issuer
		a, err := loadAuthority(rq)
		return a.describeConfig(rq), err
	}
	a, _, err := resolveIssuer(rq, defaultRef)
	if err != nil {
		return nil, err
	}
	return a.describeConfig(rq), nil
}

func writeDefaultIssuer(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	ref := strings.TrimSpace(rq.Text(defaultRef))
	if rq.Has("disable_replacement") {
		rq.Storage.Put(noReplacementKey, strconv.AppendBool(nil, rq.Boolean("disable_replacement")))
		if ref == "" {
			a, err := loadAuthority(rq)
			return a.describeConfig(rq), err
		}
	}
	if ref == "" || ref == defaultRef {
		return nil, engine.Invalid("the field default must be the name or the ID of an issuer")
	}
	a, is, err := resolveIssuer(rq, ref)
	if err != nil {
		return nil, err
	}
	a.Default = is.ID
	return a.describeConfig(rq), rq.Storage.Save(authorityKey, a)
}

func readPublicKey(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	_, is, err := resolveIssuer(rq, rq.Text("issuer_ref"))
	if err != nil {
		return nil, err
	}
	return plainText([]byte(is.PublicKey)), nil
}

// readPublicKeys returns a file for TrustedUserCAKeys. It fails rather than return an empty one.
func readPublicKeys(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	a, err := loadAuthority(rq)
	if err != nil {
		return nil, err
	}
	if len(a.Issuers) == 0 {
		return nil, engine.Missing("the mount has no issuer")
	}
	var file []byte
	for _, is := range a.Issuers {
		key, err := parseKeyLine(is.PublicKey)
		if err != nil {
			return nil, fmt.Errorf("parsing the public key of issuer %s: %w", is.ID, err)
		}
		file = append(file, ssh.MarshalAuthorizedKey(key)...)
	}
	return plainText(file), nil
}

func plainText(body []byte) *engine.Response {
	return &engine.Response{Raw: &engine.Raw{ContentType: "text/plain", Body: body}}
}
