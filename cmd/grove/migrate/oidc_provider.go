package migrate

import (
	"cmp"
	"slices"
	"strings"
)

const (
	assignmentFolder = "identity/oidc/assignment/"
	scopeFolder      = "identity/oidc/scope/"
	providerFolder   = "identity/oidc/provider/"
	signingKeyFolder = "identity/oidc/key/"
	clientFolder     = "identity/oidc/client/"

	defaultProvider = providerFolder + "default"
)

const (
	namespaceProviderText = "Grove is an OIDC provider only in its root namespace. Register these applications there."
	issuerAdvice          = "The issuer is not copied. Write Grove's address as the issuer in identity/oidc/config, and give it " +
		"to the applications. They need no change if the old server's address moves to Grove."
	signingKeyAdvice = "Private keys cannot be read, so Grove signs ID tokens with new ones. Codes and access tokens " +
		"do not come along either, and people sign in again."
	lostMemberAdvice = "These assignments name entities or groups that do not come along, which are left out."
	lostClaimAdvice  = "A template names the accessor of a login method that does not come along, so its claim is empty."
	subjectAdvice    = "These entities were merged under another ID in Grove, which applications get as the subject. " +
		"Link their accounts in the applications again."
)

// providerFields has the fields that come along, by folder.
var providerFields = map[string][]string{
	assignmentFolder: {"entity_ids", "group_ids"},
	scopeFolder:      {"template", "description"},
	providerFolder:   {"allowed_client_ids", "scopes_supported"},
	signingKeyFolder: {"algorithm", "allowed_client_ids", "rotation_period", "verification_ttl"},
	clientFolder: {
		"redirect_uris", "assignments", "id_token_ttl", "access_token_ttl",
		"client_id", "client_secret", "client_type", "key",
	},
}

// fixedClientFields are those that no write changes.
var fixedClientFields = []string{"client_id", "client_secret", "client_type", "key"}

// builtInProviderEntries exist on every server with a provider.
var builtInProviderEntries = []string{defaultProvider, assignmentFolder + "allow_all", signingKeyFolder + "default"}

// copyOIDCProvider copies the clients last, because nobody can sign in without one, and the other objects
// restrict them.
func (s *identities) copyOIDCProvider() error {
	listed := map[string][]string{}
	for _, folder := range []string{assignmentFolder, scopeFolder, providerFolder, clientFolder} {
		paths, err := s.listProviderFolder(folder)
		if err != nil {
			return err
		}
		listed[folder] = paths
	}
	clients := listed[clientFolder]
	keys, err := s.listSigningKeys(clients)
	if err != nil {
		return err
	}
	if len(clients) > 0 {
		listed[providerFolder] = append(listed[providerFolder], defaultProvider)
		for oldID := range s.twins {
			s.note(entityFolder+oldID, subjectAdvice)
		}
	}
	s.copyEach(SignIns, listed[assignmentFolder], s.copyAssignment)
	s.copyEach(SignIns, listed[scopeFolder], s.copyScope)
	s.copyEach(SignIns, listed[providerFolder], s.copyProvider)
	s.copyEach(SignIns, keys, s.copySigningKey)
	s.copyEach(SignIns, clients, s.copyClient)
	return nil
}

// listProviderFolder returns the entries to copy, without the built-in ones.
func (m *migration) listProviderFolder(folder string) ([]string, error) {
	paths, err := m.listOptional(folder)
	if err != nil {
		return nil, err
	}
	paths = withoutBuiltInEntries(paths)
	if !m.inRoot() {
		for _, path := range paths {
			m.differ(NotCopied, path, namespaceProviderText)
		}
		return nil, nil
	}
	present, err := m.list(m.New, folder)
	m.noteNames(paths, withoutBuiltInEntries(present))
	return paths, err
}

func withoutBuiltInEntries(paths []string) []string {
	return slices.DeleteFunc(slices.Clone(paths), func(path string) bool {
		return slices.Contains(builtInProviderEntries, path)
	})
}

// listSigningKeys returns the keys that the clients name. Any other key serves only the roles of identity
// tokens, which do not come along.
func (m *migration) listSigningKeys(clients []string) (keys []string, err error) {
	for _, path := range clients {
		client, err := m.readOptional(m.Old, path) // copyClient reports a refusal
		if err != nil {
			return nil, err
		}
		if name := client.text("key"); name != "" {
			keys = append(keys, signingKeyFolder+name)
		}
	}
	if len(keys) == 0 {
		return nil, nil
	}
	keys = sortedSet(keys)
	present, err := m.list(m.New, signingKeyFolder)
	for _, path := range withoutBuiltInEntries(keys) {
		m.notePart(path, slices.Contains(present, path))
	}
	return keys, err
}

func (s *identities) copyAssignment(path string) (outcome, error) {
	old, present, err := s.readListed(path)
	if err != nil {
		return 0, err
	}
	gained := slices.DeleteFunc(old.texts("group_ids"), func(id string) bool {
		return slices.Contains(present.texts("group_ids"), id) || s.changedInGrove(path, present.pick("group_ids"))
	})
	if err := s.checkKeptMembers(gained); err != nil {
		return 0, err
	}
	for field, folder := range map[string]string{"entity_ids": entityFolder, "group_ids": groupFolder} {
		ids := s.idsInGrove(folder, old.texts(field))
		if len(ids) < len(old.texts(field)) {
			s.note(path, lostMemberAdvice)
		}
		old[field] = ids
	}
	return s.writeProviderEntry(assignmentFolder, path, old, present)
}

func (m *migration) copyScope(path string) (outcome, error) {
	old, present, err := m.readListed(path)
	if err != nil {
		return 0, err
	}
	old["template"] = m.replaceAccessors(path, old.text("template"), lostClaimAdvice)
	return m.writeProviderEntry(scopeFolder, path, old, present)
}

// copyProvider leaves out the issuer. A read does not tell a chosen one from the old server's own address.
func (m *migration) copyProvider(path string) (outcome, error) {
	old, present, err := m.readListed(path)
	if err != nil {
		return 0, err
	}
	if old.text("issuer") != present.text("issuer") {
		m.note(path, issuerAdvice)
	}
	return m.writeProviderEntry(providerFolder, path, old.without("issuer"), present)
}

func (m *migration) copySigningKey(path string) (outcome, error) {
	old, present, err := m.readListed(path)
	if err != nil {
		return 0, err
	}
	m.note(path, signingKeyAdvice)
	return m.writeProviderEntry(signingKeyFolder, path, old, present)
}

// copyClient keeps the ID and the secret, so that an application needs no new credentials.
func (s *identities) copyClient(path string) (outcome, error) {
	old, present, err := s.readListed(path)
	if err != nil {
		return 0, err
	}
	if old["authorization_code"] == false { // OpenBao lets such a client get only its own tokens
		return 0, unenforceable([]string{"authorization_code=false"})
	}
	for _, name := range old.texts("assignments") {
		// Grove's assignment of that name may admit other people.
		if s.hasFailed(assignmentFolder + name) {
			return 0, conflict("the assignment " + name + " is not copied")
		}
		if slices.Contains(present.texts("assignments"), name) || s.changedInGrove(path, present.pick("assignments")) {
			continue
		}
		assignment, err := s.readOptional(s.Old, assignmentFolder+name)
		if err == nil && len(s.keptFields(assignmentFolder+name)) > 0 {
			err = s.refuseGain(assignmentFolder + name)
		}
		if err := cmp.Or(err, s.checkKeptMembers(assignment.texts("group_ids"))); err != nil {
			return 0, err
		}
	}
	if present == nil && s.withholdsNewObjects() {
		return 0, s.refuseNewIssuer()
	}
	if fields := old.pick(fixedClientFields...).differences(present); len(fields) > 0 {
		return 0, conflict("Grove has a client of this name with another " + strings.Join(fields, ", ") +
			", which no write changes: delete it in Grove, and run again")
	}
	return s.writeProviderEntry(clientFolder, path, old.without("authorization_code"), present)
}

// writeProviderEntry rehearses an entry of a folder, and writes it unless present agrees with it.
func (m *migration) writeProviderEntry(folder, path string, old, present object) (outcome, error) {
	fields := providerFields[folder]
	unknown := unknownFields(old, func(key string) bool { return slices.Contains(fields, key) })
	restrictions := slices.DeleteFunc(unknown, func(key string) bool { return !restrictingName.MatchString(key) })
	if len(restrictions) > 0 {
		return 0, unenforceable(restrictions)
	}
	m.checkFields(path, old, fields)
	if err := m.assumeDefaults(path); err != nil {
		return 0, err
	}
	shown, err := m.rehearse(path, path, old.pick(fields...).asWrite(nil))
	if err != nil {
		return 0, err
	}
	want := shown.pick(fields...)
	if present != nil {
		m.withholdChanges(path, want, present, fields...)
	}
	return m.writeIfDifferent(path, path, want.asWrite(present), present)
}
