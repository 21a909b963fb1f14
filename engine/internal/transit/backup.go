package transit

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/tokengrove/grove/engine"
)

var restoreFields = engine.Fields{"backup": engine.Text, "name": engine.Text, "force": engine.Boolean}

const (
	// maxRestoredVersions bounds the numbers from the oldest to the latest version of a backup. A restore needs
	// about 4 KB of memory for each.
	maxRestoredVersions = 20_000
	// safeBackupText is a size that one transaction can restore at every cluster version.
	safeBackupText = 8 << 20
	// emptyEntryBytes is about the size of the archive's entry for a number, even one without a version.
	emptyEntryBytes = 256
)

func (b *backend) backUp(ctx context.Context, rq *engine.Request, k *key) (*engine.Response, error) {
	switch {
	case !k.Exportable:
		return nil, &engine.ServerError{Text: "exporting is disallowed on the policy: the key lacks exportable"}
	case !k.BackupAllowed:
		return nil, &engine.ServerError{
			Text: "plaintext backup is disallowed on the policy: the key lacks allow_plaintext_backup",
		}
	case k.SoftDeleted:
		return nil, k.checkNotSoftDeleted()
	}
	numbers := k.Latest - k.oldest() + 1
	if numbers > maxRestoredVersions {
		return nil, engine.Invalid("the backup would have more than %d versions: trim the key, or use a snapshot",
			maxRestoredVersions)
	}
	size := numbers*emptyEntryBytes + 2*k.storedBytes(k.numbersFrom(1)) // a backup has each version twice
	if err := k.reserveToShow(size); err != nil {
		return nil, err
	}
	text, err := k.encodeBackup(ctx)
	rs := &engine.Response{Data: result{"backup": text}}
	if len(text) > safeBackupText {
		rs.Warnings = []string{"the backup may be too large for a restore: trim the key, or use a snapshot"}
	}
	return rs, err
}

func (k *key) encodeBackup(ctx context.Context) (string, error) {
	f, turns := backupFile{Policy: k.backupPolicy()}, turnsOf(k.rq)
	defer turns.stop()
	f.Archive.Keys = make([]backupEntry, k.Latest-f.Policy.MinAvailable+1)
	for _, n := range k.numbersFrom(1) {
		if err := turns.wait(ctx); err != nil {
			return "", err
		}
		v, err := k.open(n)
		if err != nil {
			return "", err
		}
		e, err := k.backupEntry(v)
		if err != nil {
			return "", err
		}
		if f.Archive.Keys[n-f.Policy.MinAvailable] = e; n >= k.MinDecryption {
			f.Policy.Keys[n] = e
		}
	}
	text, err := json.Marshal(&f)
	return base64.StdEncoding.EncodeToString(text), err
}

// backup is the checked content of a backupFile.
type backup struct {
	name string
	settings
	versions map[int]*version
	// statedMinimum is the min_decryption_version of the file. That of the settings also excludes the
	// trimmed versions, which an existing key may still have.
	statedMinimum int
}

// maxBackupValues bounds the memory for decoding a backup, in which an empty version takes three bytes.
// A backup has each version twice.
const maxBackupValues = 256_000

// countValues estimates the elements of the lists and maps in JSON. It counts the commas, except those
// before a field with a name of letters, which adds no element.
func countValues(text []byte) (count int) {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_"
	for part := range bytes.SplitSeq(text, []byte(",")) {
		name, isText := bytes.CutPrefix(part, []byte(`"`))
		if !isText || !bytes.HasPrefix(bytes.TrimLeft(name, letters), []byte(`":`)) {
			count++
		}
	}
	return count
}

var errTooManyVersions = engine.Invalid("the backup has more than %d versions: trim the key first", maxRestoredVersions)

func decodeBackup(ctx context.Context, rq *engine.Request) (*backup, error) {
	if rq.Text("backup") == "" {
		return nil, engine.Invalid("'backup' must be supplied")
	}
	text, err := rq.Base64("backup")
	if err != nil {
		return nil, err
	}
	if countValues(text) > maxBackupValues {
		return nil, errTooManyVersions
	}
	var f backupFile
	if json.Unmarshal(text, &f) != nil { // its error could quote a key
		return nil, engine.Invalid("the backup is not one that backup/NAME has returned")
	}
	c := &backup{name: f.Policy.Name, statedMinimum: max(1, f.Policy.MinDecryption), versions: map[int]*version{}}
	if c.settings, err = f.Policy.settings(); err != nil {
		return nil, err
	}
	turns := turnsOf(rq)
	defer turns.stop()
	for n := max(1, c.MinAvailable); n <= c.Latest; n++ {
		if e := f.entry(n); e != nil {
			if err := turns.wait(ctx); err != nil {
				return nil, err
			}
			if c.versions[n], err = e.version(rq.Calendar, &f.Policy, c.typ, rq.Now); err != nil {
				return nil, engine.Invalid("version %d of the backup cannot be restored: %v", n, err)
			}
			c.versions[n].chain = e.Certificates
		}
	}
	if c.versions[c.Latest] == nil {
		return nil, engine.Invalid("the backup lacks its latest version, %d", c.Latest)
	}
	if c.Type = c.typ.name; c.typ == hmacType {
		c.Size = len(c.versions[c.Latest].Key)
	}
	return c, nil
}

// nameInBackup shows policies the name that a restore uses if the request has none.
func nameInBackup(rq *engine.Request) []map[string]any {
	if rq.Text("name") != "" {
		return nil
	}
	var f struct {
		Policy struct {
			Name string `json:"name"`
		} `json:"policy"`
	}
	if text, err := rq.Base64("backup"); err != nil || json.Unmarshal(text, &f) != nil {
		return nil // decodeBackup refuses it
	}
	return []map[string]any{{"name": f.Policy.Name}}
}

func (b *backend) restore(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	c, err := decodeBackup(ctx, rq)
	if err != nil {
		return nil, err
	}
	if name := rq.Text("name"); name != "" {
		c.name = name
	}
	rs := &engine.Response{}
	k, err := b.restoreTarget(ctx, rq, c, rs)
	if err != nil {
		return nil, err
	}
	for _, n := range slices.Sorted(maps.Keys(c.versions)) {
		if _, exists := rq.Storage.Peek(k.versionEntry(n)); !exists {
			if err := saveVersion(rq, k.versionEntry(n), c.versions[n]); err != nil {
				return nil, err
			}
		}
	}
	k.Restored, k.RestoredVersion = rq.Now, c.Latest
	return rs, k.save()
}

// restoreTarget returns the key that gets the versions of a backup. It never replaces a key: after a trim,
// an old backup of the same key looks like that of another one.
func (b *backend) restoreTarget(ctx context.Context, rq *engine.Request, c *backup, rs *engine.Response) (*key, error) {
	if len(c.name) > maxNameLength {
		return b.newKey(rq, c.name, c.settings) // refuses the name
	}
	k, err := b.findKey(rq, c.name)
	switch {
	case err != nil:
		return nil, err
	case k == nil:
		return b.newKey(rq, c.name, c.settings)
	case !rq.Boolean("force"):
		return nil, &engine.ServerError{Text: fmt.Sprintf("key %q already exists: choose another name, or set force", c.name)}
	}
	same, lacking, err := k.compare(ctx, c)
	switch {
	case err != nil:
		return nil, err
	case same:
		rs.Warnings = k.mergeSettings(c, lacking)
		return k, k.checkRotationPeriod()
	}
	return nil, engine.Invalid("the backup is of another key than %s, or has no version in common with it, "+
		"and a restore destroys no version: restore the backup under another name", k.name)
}

// compare reports whether a backup is of this key: they share a version, and differ in none. lacking is
// the number of versions that only the key has.
func (k *key) compare(ctx context.Context, c *backup) (same bool, lacking int, err error) {
	if c.typ != k.typ || c.Derived != k.Derived || c.Convergent != k.Convergent || c.legacy != k.legacy {
		return false, 0, nil
	}
	turns := turnsOf(k.rq)
	defer turns.stop()
	for _, n := range k.numbersFrom(1) {
		if c.versions[n] == nil {
			lacking++
			continue
		}
		if err := turns.wait(ctx); err != nil {
			return false, 0, err
		}
		v, err := k.open(n)
		if err != nil || !v.equal(c.versions[n]) {
			return false, 0, err
		}
		same = true
	}
	return same, lacking, nil
}

// mergeSettings takes the settings of a backup only if it has all versions. Otherwise, the knowledge of
// one version would be enough to make the others exportable. The minimum versions never fall.
func (k *key) mergeSettings(c *backup, lacking int) (warnings []string) {
	if lacking > 0 {
		warnings = append(warnings,
			fmt.Sprintf("the key keeps its settings, and its %d versions that the backup lacks", lacking))
	} else {
		k.Exportable, k.BackupAllowed = k.Exportable || c.Exportable, k.BackupAllowed || c.BackupAllowed
		k.DeletionAllowed, k.RotationPeriod = c.DeletionAllowed, c.RotationPeriod
		k.Imported, k.RotationAllowed = c.Imported, c.RotationAllowed
	}
	if c.Latest > k.Latest {
		k.Latest, k.Size = c.Latest, c.Size
	}
	k.raiseMinimums(c.statedMinimum, c.MinEncryption)
	if k.retireOldVersions(); k.MinDecryption > c.statedMinimum {
		warnings = append(warnings, fmt.Sprintf("min_decryption_version stays %d", k.MinDecryption))
	}
	return warnings
}
