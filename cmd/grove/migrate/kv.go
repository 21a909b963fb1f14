package migrate

import (
	"cmp"
	"maps"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
)

var builtInEngines = []string{"system", "identity", "cubbyhole"}

// kvVersion returns "1" or "2" for a KV mount, and "" for any other.
func (mt mount) kvVersion() string {
	if mt.kind != "kv" && mt.kind != "generic" {
		return ""
	}
	return cmp.Or(mt.object.object("options").text("version"), "1")
}

func (m *migration) copyKV() error {
	old, present, err := m.readMounts("sys/mounts")
	if err != nil {
		return err
	}
	for _, path := range slices.Sorted(maps.Keys(old)) {
		switch mt := old[path]; {
		case mt.kvVersion() != "":
			if err := m.copyKVMount(mt, present[path]); err != nil {
				return err
			}
		case mt.kind == "database":
			m.note(path, "The old server does not reveal database passwords. Configure the engine in Grove; the old leases stay with the old server.")
		case !slices.Contains(builtInEngines, mt.kind):
			m.note(path+" ("+mt.kind+")", "Grove lacks this type of secrets engine. Keep the old server for it, or replace it.")
		}
	}
	return nil
}

func (m *migration) copyKVMount(old, present mount) error {
	o, err := m.copyKVSettings(old, present)
	if m.record(KVMounts, old.path, o, err); err != nil {
		return nil // the report has the failure
	}
	folder, copyOne := old.path, m.copyUnversioned
	if old.kvVersion() == "2" {
		folder += "metadata/"
		copyOne = func(path string) (outcome, error) {
			return (&secret{m, old.path, strings.TrimPrefix(path, folder)}).copy()
		}
	}
	if m.DryRun && o == created {
		copyOne = func(string) (outcome, error) { return created, nil }
	}
	paths, err := m.listTree(folder)
	m.copyEach(Secrets, paths, copyOne)
	return err
}

func (m *migration) copyKVSettings(old, present mount) (outcome, error) {
	if present.object != nil && present.kvVersion() != old.kvVersion() {
		return 0, conflict("Grove has a mount of another type or KV version at this path: move it away")
	}
	o, err := m.copyMount("sys/mounts/"+old.path, old, present)
	if err != nil || old.kvVersion() == "1" {
		return o, err
	}
	config, presentConfig, err := m.readBoth(old.path + "config")
	if err != nil {
		return 0, err
	}
	if o == created {
		presentConfig = nil
	}
	m.noteDeletionTime(old.path+"config", config)
	configOutcome, err := m.writeIfDifferent(old.path+"config", config, presentConfig)
	return max(o, configOutcome), err
}

func (m *migration) noteDeletionTime(path string, settings object) {
	if after := settings.text("delete_version_after"); after != "" && after != "0s" {
		m.note(path, "delete_version_after counts from the copy, so the copied versions are deleted later than at the old server.")
	}
}

func (m *migration) copyUnversioned(path string) (outcome, error) {
	old, present, err := m.readBoth(path)
	switch {
	case old == nil || err != nil:
		return unchanged, err
	case present == nil:
		return created, m.write(path, old)
	case m.KeepExisting || reflect.DeepEqual(old, present):
		return unchanged, nil
	}
	return updated, m.write(path, old)
}

// secret copies one secret of KV version 2. The API numbers the versions itself, so each version
// that cannot be read is written as an empty placeholder and then destroyed.
type secret struct {
	*migration
	mount, name string
}

func (s *secret) path(route string) string { return s.mount + route + "/" + s.name }

func (s *secret) copy() (outcome, error) {
	old, present, err := s.readBoth(s.path("metadata"))
	if old == nil || err != nil {
		return unchanged, err
	}
	if err := s.checkHistory(old, present); err != nil {
		return 0, err
	}
	o, err := s.copyMetadata(old, present)
	for n := present.integer("current_version") + 1; n <= old.integer("current_version") && err == nil; n++ {
		o, err = max(o, updated), s.copyVersion(old, n)
	}
	if err != nil {
		return 0, err
	}
	removed, err := s.removeUnreadable(old, present)
	if present == nil {
		return created, err
	}
	return max(o, removed), err
}

// checkHistory refuses a secret that was written in Grove, because its versions would be mixed up.
func (s *secret) checkHistory(old, present object) error {
	diverged := conflict("the secret has versions in Grove that the old server lacks, and was left alone: compare both sides")
	n := present.integer("current_version")
	if n > old.integer("current_version") {
		return diverged
	}
	if !isReadable(old, n) || !isReadable(present, n) {
		return nil
	}
	oldValue, oldErr := s.read(s.Old, s.path("data"), versionQuery(n))
	value, err := s.read(s.New, s.path("data"), versionQuery(n))
	if err = cmp.Or(oldErr, err); err == nil && !reflect.DeepEqual(oldValue["data"], value["data"]) {
		return diverged
	}
	return err
}

func (s *secret) copyMetadata(old, present object) (outcome, error) {
	s.noteDeletionTime(s.path("metadata"), old)
	want := old.pick("max_versions", "cas_required", "delete_version_after", "metadata_cas_required", "custom_metadata").asWrite(present)
	defaults := object{"max_versions": nil, "cas_required": nil, "delete_version_after": "0s", "metadata_cas_required": nil, "custom_metadata": nil}
	if present == nil && old.integer("current_version") > 0 && len(want.differences(defaults)) == 0 {
		return created, nil // the first version creates the secret
	}
	want["metadata_cas"] = present.integer("current_metadata_version")
	return s.writeIfDifferent(s.path("metadata"), want, present)
}

func (s *secret) copyVersion(old object, n int64) error {
	value := object{}
	if isReadable(old, n) && !s.DryRun {
		version, err := s.read(s.Old, s.path("data"), versionQuery(n))
		if err != nil {
			return err
		}
		if value = version.object("data"); value == nil {
			return conflict("the secret changed at the old server during the copy: run again")
		}
	}
	return s.write(s.path("data"), object{"data": value, "options": object{"cas": n - 1}})
}

// removeUnreadable destroys the placeholders, and repeats the deletions of the old server since an
// earlier run. before is Grove's metadata from before this run.
func (s *secret) removeUnreadable(old, before object) (o outcome, err error) {
	copied := before.integer("current_version")
	versions := map[string][]int64{} // by route
	for n := max(before.integer("oldest_version"), 1); n <= old.integer("current_version"); n++ {
		state, listed := old.object("versions")[strconv.FormatInt(n, 10)].(map[string]any)
		deleted := listed && !object(state).flag("destroyed")
		switch {
		case isReadable(old, n):
		case n > copied:
			versions["destroy"] = append(versions["destroy"], n)
			if deleted {
				s.note(s.path("data"), "Deleted versions cannot be read, and arrive as destroyed ones. To keep them, undelete them before the copy.")
			}
		case isReadable(before, n):
			value, err := s.read(s.New, s.path("data"), versionQuery(n))
			if err != nil {
				return 0, err
			}
			if deleted && len(value.object("data")) > 0 {
				versions["delete"] = append(versions["delete"], n)
			} else {
				versions["destroy"] = append(versions["destroy"], n)
			}
		}
	}
	for route, numbers := range versions {
		for batch := range slices.Chunk(numbers, 1000) {
			o, err = updated, cmp.Or(err, s.write(s.path(route), object{"versions": batch}))
		}
	}
	return o, err
}

// isReadable reports whether the metadata of a secret list version n as neither deleted nor destroyed.
func isReadable(metadata object, n int64) bool {
	v := metadata.object("versions").object(strconv.FormatInt(n, 10))
	deletion, err := time.Parse(time.RFC3339Nano, v.text("deletion_time"))
	return v != nil && !v.flag("destroyed") && (err != nil || deletion.After(time.Now()))
}

func versionQuery(n int64) url.Values { return url.Values{"version": {strconv.FormatInt(n, 10)}} }
