package migrate

import (
	"maps"
	"slices"
)

// issuerIDs maps the IDs of the old server's issuers to Grove's. The value is empty for an issuer that
// Grove lacks.
type issuerIDs map[string]string

// copyEngineRoles copies the roles of a PKI or SSH mount.
func (m *migration) copyEngineRoles(mountPath string, ids issuerIDs, refusals roleRefusals) error {
	return m.copyFolder(mountPath+"roles/", func(path string) (outcome, error) {
		return m.copyEngineRole(path, ids, refusals)
	})
}

func (m *migration) copyEngineRole(path string, ids issuerIDs, refusals roleRefusals) (outcome, error) {
	old, present, err := m.readListed(path)
	if err != nil {
		return 0, err
	}
	ref := old.text("issuer_ref")
	if id, isID := ids[ref]; id != "" {
		old["issuer_ref"] = id
	} else if isID && (m.Overwrite || present == nil || present.text("issuer_ref") == ref) {
		m.differ(ChangedField, path, "issuer_ref is the ID of an issuer that Grove lacks, so the role cannot issue. "+
			"Import the issuer, or name another one in Grove.")
	}
	want, err := m.rehearseExactly(path, path, old)
	if err != nil {
		return 0, err
	}
	m.reportRefusals(path, refusals(old))
	if present == nil && m.withholdsNewObjects() { // only the original of the policy may deny its name
		return 0, m.refuseNewIssuer()
	}
	return m.replaceIfDifferent(path, path, m.withholdEngineChanges(path, want, present), present)
}

// compareDefaultIssuers reports a default of Grove that is not the old server's. No run changes it,
// because it may be the new issuer of the change-over. Without a default, Grove has no key yet.
func (m *migration) compareDefaultIssuers(path, old, present string, ids issuerIDs) {
	if old == "" || present == "" || ids[old] == present {
		return
	}
	if !m.Overwrite && !slices.Contains(slices.Collect(maps.Values(ids)), present) {
		m.differ(Kept, path, "Grove keeps its own default issuer.")
		return
	}
	m.differ(ChangedField, path, "The servers have different default issuers. Set the default in Grove.")
}
