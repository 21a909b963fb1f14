package migrate

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/fsm/kv"
)

// The fields of a secret's metadata besides its settings, and those of a version.
var (
	metadataFields = []string{
		"custom_metadata", "current_metadata_version", "oldest_version", "created_time", "updated_time",
	}
	// bookkeepingFields are those of the metadataFields that change with other writes.
	bookkeepingFields = []string{"current_metadata_version", "oldest_version", "updated_time"}
	versionFields     = []string{"created_time", "deletion_time", "destroyed"}
)

var errDiverged = &objectError{kind: Conflict, text: "Both servers have changed these secrets, and Grove has versions " +
	"that the old server lacks, so not even -overwrite replaces them. Make the old server's changes in Grove."}

var errWrittenInGrove = &objectError{kind: Kept, text: "These secrets have newer versions in Grove, and stay as they are."}

// secret copies one secret of KV version 2, with the numbers, states and times of its versions.
type secret struct {
	*migration
	mount, name  string
	old, present history
}

// history is the metadata of a secret at one server.
type history struct{ object }

func (h history) current() int64 { return h.integer("current_version") }

// first returns the number of the oldest version.
func (h history) first() int64 {
	first := h.current()
	for key := range h.object.object("versions") {
		if n, err := strconv.ParseInt(key, 10, 64); err == nil {
			first = min(first, n)
		}
	}
	return max(first, 1)
}

// version returns the description of a version, or nil.
func (h history) version(n int64) object {
	return withUTCTimes(h.object.object("versions").object(strconv.FormatInt(n, 10)))
}

// withUTCTimes returns o with its times as Grove shows them. It drops unknown times of creation and change.
func withUTCTimes(o object) object {
	o = maps.Clone(o)
	for _, key := range []string{"created_time", "updated_time", "deletion_time"} {
		if t, err := time.Parse(time.RFC3339Nano, o.text(key)); err == nil && !t.IsZero() {
			o[key] = t.UTC().Format(time.RFC3339Nano)
		} else if key != "deletion_time" {
			delete(o, key)
		}
	}
	return o
}

func (s *secret) path(route string) string { return s.mount + route + "/" + s.name }

func (s *secret) copy() (outcome, error) {
	name := s.path("metadata")
	old, present, err := s.readListed(name)
	if err != nil {
		return 0, err
	}
	s.old, s.present = history{old}, history{present}
	s.checkFields(name, old, kvSettings, metadataFields, []string{"current_version", "versions"})
	metadata := s.withinKVLimits(name, withUTCTimes(old.pick(slices.Concat(kvSettings, metadataFields)...)))
	if first := s.old.first(); first > 1 {
		metadata["oldest_version"] = number(first)
	}
	destroyed, err := s.passDestructions()
	if err != nil {
		return 0, err
	}
	earlier, later, err := s.pendingVersions()
	if err == errDiverged && !s.Overwrite && s.hasAllChanges(metadata) {
		err = errWrittenInGrove
	}
	if err != nil {
		return 0, err
	}
	c := s.comparison(metadata, earlier, later)
	if present != nil && !s.mayUpdate(c) {
		if len(later) == 0 {
			return destroyed, nil
		}
		maps.Copy(metadata, present.pick(kvSettings...))
		maps.Copy(metadata, present.pick("custom_metadata", "current_metadata_version", "created_time"))
		if later[0] == s.present.current()+1 {
			metadata["oldest_version"] = present["oldest_version"]
		}
		return updated, s.importVersions(metadata, later)
	}
	if err := s.importVersions(metadata, append(earlier, later...)); err != nil {
		return 0, err
	}
	if present == nil {
		return created, s.saveCopy(c)
	}
	return updated, s.saveCopy(c)
}

// passDestructions destroys the versions that the old server has destroyed, whatever else Grove has changed.
// Only the time shows that two versions have one origin.
func (s *secret) passDestructions() (o outcome, _ error) {
	for n := s.present.first(); n <= s.present.current() && !s.KeepExisting; n++ {
		old, present := s.old.version(n), s.present.version(n)
		if !old.flag("destroyed") || present.flag("destroyed") ||
			!old.has("created_time") || old["created_time"] != present["created_time"] {
			continue
		}
		metadata := s.present.pick(slices.Concat(kvSettings, metadataFields)...)
		if err := s.importVersions(metadata, []int64{n}); err != nil {
			return 0, err
		}
		o, s.present.object.object("versions")[strconv.FormatInt(n, 10)] = updated, map[string]any(s.oldVersion(n))
	}
	return o, nil
}

// hasAllChanges reports whether Grove has every change that the old server has made since the copy.
func (s *secret) hasAllChanges(metadata object) bool {
	state, last := s.oldState(metadata), s.fingerprintOf(s.path("metadata"))
	present := s.present.pick(slices.Concat(kvSettings, []string{"custom_metadata"})...)
	for n := s.present.first(); n <= s.present.current(); n++ {
		present[versionField(n)] = versionState(s.present.version(n))
	}
	maps.DeleteFunc(state, func(field string, value any) bool { return present.has(field) && sameSetting(value, present[field]) })
	return last.matches(state)
}

const versionFieldPrefix = "state of version "

// versionField names the state of a version in a fingerprint.
func versionField(n int64) string { return versionFieldPrefix + strconv.FormatInt(n, 10) }

// versionState is empty for a version that can be read.
func versionState(v object) string {
	switch {
	case v == nil:
		return "missing"
	case v.flag("destroyed"):
		return "destroyed"
	}
	return v.text("deletion_time")
}

// oldState returns the fields of the old server's secret that a fingerprint has.
func (s *secret) oldState(metadata object) object {
	state := metadata.without(bookkeepingFields...)
	state["current_version"] = s.old.object["current_version"]
	for n := max(s.old.first(), s.old.current()-kv.MaxVersions); n <= s.old.current(); n++ {
		state[versionField(n)] = versionState(s.oldVersion(n))
	}
	return state
}

// comparison leaves out the later versions, which come along whatever Grove has changed.
func (s *secret) comparison(metadata object, earlier, later []int64) comparison {
	c := comparison{name: s.path("metadata"), key: s.path("metadata"), want: s.oldState(metadata), isNeverWithheld: true}
	if s.present.object == nil {
		return c
	}
	c.present = maps.Clone(s.present.object)
	if len(later) > 0 {
		delete(c.present, "current_version")
	}
	for n := s.old.first(); n <= s.present.current(); n++ {
		field := versionField(n)
		c.present[field] = versionState(s.present.version(n))
		if !slices.Contains(earlier, n) { // such as a deleted version that has arrived as a destroyed one
			c.want[field] = c.present[field]
		}
	}
	c.derived = metadata.pick(bookkeepingFields...).differences(c.present)
	if len(earlier) > 0 {
		c.derived = append(c.derived, "versions")
	}
	return c
}

// pendingVersions returns the versions to import, in an order that leaves no gap. later are those
// after Grove's current one. It refuses a secret that was written in Grove.
func (s *secret) pendingVersions() (earlier, later []int64, err error) {
	first, copied := s.old.first(), s.present.current()
	// Grove knows no writer of the versions that it has imported from Vault.
	ownVersion := !s.oldIsGrove && s.present.version(copied).object("created_by").text("actor") != ""
	switch {
	case copied > s.old.current() || copied < first && ownVersion:
		return nil, nil, errDiverged
	case s.old.current()-first >= kv.MaxVersions:
		return nil, nil, conflict(fmt.Sprintf("the secret has more than %d versions: "+
			"lower its max_versions and write it once", kv.MaxVersions))
	}
	for n := copied; n >= first; n-- {
		if same, err := s.sameVersion(n); err != nil {
			return nil, nil, err
		} else if !same {
			earlier = append(earlier, n)
		}
	}
	for n := max(first, copied+1); n <= s.old.current(); n++ {
		later = append(later, n)
	}
	return earlier, later, nil
}

// oldVersion returns the fields of a version at the old server that come along.
func (s *secret) oldVersion(n int64) object {
	fields := versionFields
	if s.oldIsGrove {
		fields = append([]string{"created_by"}, fields...)
	}
	v := s.old.version(n)
	if s.checkFields(s.path("metadata"), v, fields); v == nil {
		return object{"destroyed": true}
	}
	return v.pick(fields...)
}

// sameVersion compares the value, the state and the times of a version.
func (s *secret) sameVersion(n int64) (bool, error) {
	old, present := s.oldVersion(n), s.present.version(n)
	if present == nil {
		return false, nil
	}
	oldValue, oldErr := s.readVersion(s.Old, old, n)
	value, err := s.readVersion(s.New, present, n)
	if err := cmp.Or(oldErr, err); err != nil {
		return false, err
	}
	switch lost := present.flag("destroyed"); {
	case oldValue != nil && value != nil:
		if !reflect.DeepEqual(oldValue["data"], value["data"]) {
			return false, errDiverged
		}
	case !lost && old.has("created_time") && old["created_time"] != present["created_time"]:
		return false, errDiverged // only the time shows that both versions have one origin
	case lost && oldValue == nil && !old.flag("destroyed"):
		s.noteDeleted()
		delete(old, "destroyed")
	}
	return len(old.differences(present)) == 0, nil
}

func (s *secret) noteDeleted() {
	s.note(s.path("data"), "Deleted versions cannot be read, and arrive as destroyed ones. To keep them, "+
		"undelete them and run the command again.")
}

// readVersion returns the answer for a version with the description v, or nil if it cannot be read.
func (s *secret) readVersion(c *client.Client, v object, n int64) (object, error) {
	if v.flag("destroyed") {
		return nil, nil
	}
	return s.read(c, s.path("data"), url.Values{"version": {strconv.FormatInt(n, 10)}})
}

// importVersions writes the metadata with each of the versions, or alone.
func (s *secret) importVersions(metadata object, numbers []int64) error {
	name, current := s.path("metadata"), s.present.current()
	metadata["path"] = s.mount + s.name
	if len(numbers) == 0 {
		metadata["current_version"] = current
		return s.write(name, importPath+"secret", metadata)
	}
	for _, n := range numbers {
		body, err := s.versionBody(n)
		if err != nil {
			return err
		}
		maps.Copy(body, metadata)
		body["current_version"], current = current, max(current, n)
		if err := s.write(name, importPath+"secret", body); err != nil {
			return err
		}
	}
	return nil
}

// versionBody returns the fields that import a version. A deleted one keeps the value that Grove has.
func (s *secret) versionBody(n int64) (object, error) {
	v := s.oldVersion(n)
	body := v.without("created_time")
	body["version"], body["version_created_time"] = n, v.text("created_time")
	if v.flag("destroyed") || s.DryRun && v.text("deletion_time") == "" {
		return body, nil
	}
	value, err := s.readVersion(s.Old, v, n)
	switch present := s.present.version(n); {
	case err != nil:
		return nil, err
	case value != nil:
		body["data"] = value["data"]
	case v.text("deletion_time") == "":
		return nil, conflict("the secret changed at the old server during the copy: run again")
	case present == nil || present.flag("destroyed"):
		s.noteDeleted()
	}
	return body, nil
}
