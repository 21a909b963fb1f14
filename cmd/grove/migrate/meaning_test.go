package migrate_test

import "testing"

const (
	slashes   = "allow_slashes_in_identity_templates"
	byGroup   = `path "ci/{{identity.entity.metadata.group}}/*" { capabilities = ["read"] }`
	oldConfig = "sys/config/state/sanitized"
	ciPolicy  = "sys/policies/acl/ci"
)

func TestSlashesInTemplatesKeepTheirMeaning(t *testing.T) {
	for name, c := range map[string]struct {
		text, path, field string
		value             bool
		want              any
	}{
		"Vault's default":     {byGroup, oldConfig, "deny_slash_in_templated_paths", false, true},
		"Vault denies them":   {byGroup, oldConfig, "deny_slash_in_templated_paths", true, nil},
		"OpenBao's default":   {byGroup, ciPolicy, slashes, false, nil},
		"OpenBao allows them": {byGroup, ciPolicy, slashes, true, true},
		"only IDs":            {`path "ci/{{identity.entity.id}}" { capabilities = ["read"] }`, oldConfig, "ui", true, nil},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t)
			p.pretendVersion("v2.0.4+builtin.vault")
			p.writeOld(ciPolicy, obj{"policy": c.text})
			p.set(c.path, c.field, c.value)
			p.copyExactly()
			p.Get(root, ciPolicy).Is("data."+slashes, c.want)
		})
	}
}

func TestSlashesNeedEvidence(t *testing.T) {
	for version, allowed := range map[string]bool{
		"v1.15.6+builtin.vault": true, "v2.5.0+builtin.bao": true,
		"v1.16.0+builtin.vault": false, "v1.21.9+builtin.vault": false, "v2.0.4+builtin.vault": false, "": false,
	} {
		t.Run(version, func(t *testing.T) {
			p := newPair(t)
			p.pretendVersion(version)
			p.writeOld(ciPolicy, obj{"policy": byGroup})
			p.set(oldConfig, "disable_mlock", true)
			if allowed {
				p.copyExactly()
				p.Get(root, ciPolicy).Is("data."+slashes, true)
				return
			}
			p.wantDifferences(p.copy(), "slashes "+ciPolicy)
			p.Get(root, ciPolicy).Is("data."+slashes, nil)
		})
	}
}

func TestUnknownMeaningOfSlashesIsADifference(t *testing.T) {
	p := newPair(t)
	p.pretendVersion("v2.0.4+builtin.vault")
	p.writeOld(ciPolicy, obj{"policy": byGroup})
	p.wantDifferences(p.copy(), "slashes "+ciPolicy)
	p.Get(root, ciPolicy).Is("data."+slashes, nil)

	p.writeNew(ciPolicy, obj{"policy": byGroup, slashes: true})
	wantMention(t, p.copyExactly().Manual, "wildcard")
	p.Get(root, ciPolicy).Is("data."+slashes, true)
}

func TestDenyWithATemplateIsADifference(t *testing.T) {
	p := newPair(t)
	p.pretendVersion("v2.6.2+builtin.bao")
	p.writeOld("sys/policies/acl/plain", obj{"policy": `path "a" { capabilities = ["deny"] }`})
	p.writeOld(ciPolicy, obj{"policy": `path "identity/entity/id/{{identity.entity.id}}" { capabilities = ["deny"] }`})
	for range 2 {
		p.wantDifferences(p.copy(), "templated-deny "+ciPolicy)
	}
}

func TestTargetWithoutTheSealOfTheOldServerIsADifference(t *testing.T) {
	p := newPair(t)
	p.wantDifferences(p.plan())
	p.old.Cluster.State.Seal.Stored = "shamir"
	p.wantDifferences(p.plan(), "seal sys/seal-status")

	p.old.Cluster.State.Seal.Stored = ""
	p.pretendVault()
	p.wantDifferences(p.plan())
	p.Cluster.State.Seal.Configured = ""
	p.wantDifferences(p.copy(), "seal sys/seal-status")
}

func TestVaultsRSAPaddingIsNamed(t *testing.T) {
	p := newPair(t)
	p.pretendVault()
	p.writeOld("sys/mounts/transit", obj{"type": "transit"})
	p.writeOld("transit/keys/k", obj{"type": "rsa-2048"})
	wantMention(t, p.plan().Manual, "allow_pkcs1v15_decryption")
}
