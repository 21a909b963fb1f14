package migrate

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/cmd/grove/client"
)

const (
	lockedKeyAdvice = "These transit keys allow no plaintext backup, so only the old server can decrypt or sign with " +
		"them. Set exportable and allow_plaintext_backup there, which cannot be undone, and run the command again. " +
		"Or decrypt the data there and encrypt it in Grove."
	upsertAdvice = "These mounts get disable_upsert while Grove lacks one of their keys, because an encryption " +
		"would otherwise create an unrelated key of that name. Create new keys at keys/NAME."
	takenNameText = "These transit keys cannot be copied or compared, and Grove has a key of the same name. " +
		"Unless you have imported the same material, it cannot decrypt the ciphertexts of the old server."
	softDeletedAdvice = "These transit keys are soft-deleted, and so have no backup. " +
		"Restore them at the old server if you need them."
	rotationText = "Grove does not take over auto_rotate_period, because the servers would then make different keys " +
		"under one version. Set it in Grove after the last run."
	paddingAdvice = "Vault decrypts with padding_scheme=pkcs1v15 for every RSA key. If clients use it, " +
		"set allow_pkcs1v15_decryption at keys/NAME/config in Grove."
	otherKeyText = "Grove has another key of this name, or both servers have rotated it, so Grove cannot decrypt all " +
		"ciphertexts of the old server. No run replaces a version: restore a backup of the old key under another name"
)

var (
	// keyConfig can be changed at keys/NAME/config.
	keyConfig = []string{"min_decryption_version", "min_encryption_version", "deletion_allowed"}
	// keyHistory describes one server's instance of a key.
	keyHistory = []string{"backup_info", "restore_info"}
)

func (m *migration) copyTransit(mountPath string) error {
	var lacksKey atomic.Bool
	err := m.copyFolder(mountPath+"keys/", func(path string) (outcome, error) {
		k := &transitKey{migration: m, path: path, mount: mountPath, name: strings.TrimPrefix(path, mountPath+"keys/")}
		o, err := k.copy()
		if !m.oldIsGrove && !m.oldIsOpenBao && strings.HasPrefix(k.old.text("type"), "rsa-") {
			m.note(path, paddingAdvice)
		}
		if k.present == nil && (err != nil || o != created) {
			lacksKey.Store(true)
		}
		return o, err
	})
	if lacksKey.Load() {
		return cmp.Or(err, m.disableUpsert(mountPath+"config/keys"))
	}
	return cmp.Or(err, m.copyEngineConfig(mountPath+"config/keys"))
}

// disableUpsert keeps an encryption from taking the name of a key that has not come along.
func (m *migration) disableUpsert(path string) error {
	present, err := m.read(m.New, path, nil)
	if err != nil {
		return err
	}
	want := object{"disable_upsert": true}
	present = m.unlessDefault(path, present, object{"disable_upsert": false}, want)
	m.note(path, upsertAdvice)
	m.copyEach(EngineEntries, []string{path}, func(string) (outcome, error) {
		return m.writeIfDifferent(path, path, want, present)
	})
	return nil
}

// transitKey copies one key through its plaintext backup. Vault records each backup in the key, so only a
// pass that writes the key reads one. All comparisons use exports, which change nothing.
type transitKey struct {
	*migration
	path, mount, name string
	old, present      object
}

func (k *transitKey) copy() (o outcome, err error) {
	if k.old, k.present, err = k.readListed(k.path); err != nil {
		return 0, err
	}
	switch isSoftDeleted := k.old.flag("soft_deleted"); {
	case isSoftDeleted && k.present != nil && !k.present.flag("soft_deleted"):
		k.differ(Restriction, k.path, "These transit keys are soft-deleted at the old server. Do the same in Grove.")
		return unchanged, nil
	case isSoftDeleted:
		k.note(k.path, softDeletedAdvice)
		return unchanged, nil
	case !k.old.flag("exportable") || !k.old.flag("allow_plaintext_backup"):
		if k.note(k.path, lockedKeyAdvice); k.present != nil {
			k.differ(OtherKey, k.path, takenNameText)
		}
		return unchanged, nil
	}
	if err := k.rehearseKind(); err != nil {
		return 0, err
	}
	if k.old.integer("auto_rotate_period") != k.present.integer("auto_rotate_period") {
		k.differ(ChangedField, k.path, rotationText)
	}
	if k.present == nil {
		if _, err := k.export(k.Old); err != nil { // the proof needs it
			return 0, err
		}
		if err := k.restore(); err != nil {
			return 0, err
		}
		return created, k.saveCopy(compare(k.path, k.old.pick(keyConfig...), nil))
	}
	return k.update()
}

// rehearseKind checks that Grove has the type of the key and a place for each of its fields.
func (k *transitKey) rehearseKind() error {
	body := k.old.pick("type", "derived", "convergent_encryption", "key_size")
	if slices.Contains([]string{"rsa-2048", "rsa-3072", "rsa-4096"}, k.old.text("type")) {
		body["type"] = "ecdsa-p256" // it has the same fields, and takes no time
	}
	shown, err := k.rehearse(k.path, k.path, body)
	if err != nil {
		return err
	}
	k.checkFields(k.path, k.old, slices.Collect(maps.Keys(shown)), keyHistory,
		[]string{"imported_key_allow_rotation", "kdf_mode"})
	return nil
}

// update adds the newer versions of the old server to Grove's key, and then copies its settings.
// The versions come along even if Grove keeps its settings, because it needs every version to decrypt.
func (k *transitKey) update() (outcome, error) {
	if err := k.compareVersions(); err != nil {
		return 0, err
	}
	switch old, present := k.old.integer("latest_version"), k.present.integer("latest_version"); {
	case present > old:
		k.differ(Kept, k.path, "These transit keys were rotated in Grove, and keep their versions and settings. "+
			"Do not rotate them at the old server.")
		return unchanged, nil
	case present < old:
		if err := k.restore(); err != nil {
			return 0, err
		}
		_, err := k.copyConfig()
		return updated, err
	}
	// No run trims a key, and compareVersions has dealt with "keys".
	fixed := k.old.without(keyConfig...).without(keyHistory...).without("keys", "auto_rotate_period")
	k.checkValues(k.path, fixed, k.present)
	return k.copyConfig()
}

func (k *transitKey) copyConfig() (outcome, error) {
	want := k.withholdEngineChanges(k.path, k.old.pick(keyConfig...), k.present)
	return k.copyCompared(compare(k.path, want, k.present), k.path+"/config", want)
}

// compareVersions fails unless the versions that both servers have in use are the same keys.
func (k *transitKey) compareVersions() error {
	if k.present.flag("soft_deleted") {
		return &objectError{kind: Kept, text: "These transit keys are soft-deleted in Grove, and stay so."}
	}
	if !k.present.flag("exportable") || k.present["type"] != k.old["type"] {
		return conflict(otherKeyText)
	}
	old, oldErr := k.export(k.Old)
	present, err := k.export(k.New)
	if err := cmp.Or(oldErr, err); err != nil {
		return err
	}
	// The restore compares the versions that are out of use, too.
	sharesVersion := slices.ContainsFunc(slices.Collect(maps.Keys(old)), present.has)
	if len(old.differences(present)) > 0 {
		return conflict(otherKeyText)
	}
	if !sharesVersion && k.old.integer("latest_version") <= k.present.integer("latest_version") {
		k.add(k.unchecked, k.path, "The servers have no version of these transit keys in use that could be compared.")
	}
	return nil
}

// export returns what identifies each version in use: its keys, or its public key, and its creation time.
func (k *transitKey) export(c *client.Client) (object, error) {
	kinds, read := []string{"hmac-key"}, k.old
	switch keyType := k.old.text("type"); {
	case keyType == "ed25519": // a derived key shows no public key
		kinds = append(kinds, "signing-key")
	case k.old.flag("supports_encryption") && !k.old.flag("supports_signing"):
		kinds = append(kinds, "encryption-key")
	}
	if c == k.New {
		read = k.present
	}
	versions := object{}
	for _, kind := range kinds {
		data, err := k.read(c, k.mount+"export/"+kind+"/"+k.name, nil)
		if err != nil {
			return nil, err
		}
		for n := range data.object("keys") {
			versions[n] = versions.text(n) + " " + data.object("keys").text(n)
		}
	}
	for n := range versions {
		if k.old.text("type") != "hmac" { // which shows no versions
			versions[n] = versions.text(n) + " " + describeVersion(read.object("keys"), n)
		}
	}
	return versions, nil
}

// describeVersion returns the public facts of a version in a form that does not depend on the server.
func describeVersion(versions object, n string) string {
	v := versions.object(n)
	if v == nil {
		return strconv.FormatInt(versions.integer(n), 10)
	}
	at, _ := time.Parse(time.RFC3339, v.text("creation_time")) // a missing time is equal to no other
	return strconv.FormatInt(at.Unix(), 10) + " " + strings.TrimSpace(v.text("public_key"))
}

// restore gives Grove the versions of the old server's backup.
func (k *transitKey) restore() error {
	var backup string
	if !k.DryRun {
		data, err := k.read(k.Old, k.mount+"backup/"+k.name, nil)
		if err != nil {
			return err
		}
		settings := k.present.pick(keyConfig...) // update writes those of the old server, if it may
		if k.present == nil {
			settings = object{}
		} else if !k.Overwrite {
			settings["allow_plaintext_backup"] = k.present.flag("allow_plaintext_backup")
		}
		settings["auto_rotate_period"] = time.Duration(k.present.integer("auto_rotate_period")) * time.Second
		if backup, err = withSettings(data.text("backup"), settings); err != nil {
			return err
		}
	}
	return k.write(k.path, k.mount+"restore/"+k.name, object{"backup": backup, "force": k.present != nil})
}

// withSettings changes settings in a backup. A later write would come too late for a key whose rotation
// is due, and for the clients that use an old version.
func withSettings(backup string, settings object) (string, error) {
	var file map[string]map[string]json.RawMessage
	text, err := base64.StdEncoding.DecodeString(backup)
	if err != nil || json.Unmarshal(text, &file) != nil || file["policy"] == nil { // their errors could quote a key
		return "", conflict("the old server returns a backup in an unknown format")
	}
	for name, value := range settings {
		if file["policy"][name], err = json.Marshal(value); err != nil {
			return "", err
		}
	}
	text, err = json.Marshal(file)
	return base64.StdEncoding.EncodeToString(text), err
}
