package migrate

import (
	"maps"
	"net/http"
	"slices"
	"strings"
)

// A user who first logs in after a copy gets an entity at each server, and the check of a password at
// the old server is such a login. Grove's entity is the twin of the old server's. A run merges the old
// ID into the twin, so that the tokens of both servers belong to one entity, and from then on treats
// the twin as the copy. The twin keeps its ID, because Grove's tokens and paths contain it.

// generatedNamePrefix starts the name of an entity that a login has created.
const generatedNamePrefix = "entity_"

// readTwins finds the twins of earlier runs among the entities that only Grove has.
func (s *identities) readTwins() error {
	paths, err := s.list(s.New, entityFolder)
	paths = slices.DeleteFunc(paths, func(path string) bool { return !s.isGrovesOwn(path) })
	s.inParallel(paths, func(path string) {
		twin, err := s.read(s.New, path, nil)
		if err != nil {
			s.abort(err)
		}
		for _, id := range twin.texts("merged_entity_ids") {
			if atOldServer, _ := s.sides(entityFolder + id); atOldServer {
				s.notePart(entityFolder+id, true)
				s.setTwin(id, twin)
			} else if s.inventory[entityFolder+id] { // it was deleted at the old server
				s.noteNames(nil, []string{entityFolder + id})
			}
		}
	})
	return err
}

// isGrovesOwn reports whether no run has found an object at the old server.
func (s *identities) isGrovesOwn(path string) bool {
	atOldServer, _ := s.sides(path)
	_, recorded := s.inventory[path]
	return !atOldServer && !recorded
}

func (s *identities) twinOf(oldID string) (twin object, merged bool) {
	s.twinsMu.Lock()
	defer s.twinsMu.Unlock()
	twin, merged = s.twins[oldID]
	return twin, merged
}

func (s *identities) setTwin(oldID string, twin object) {
	s.twinsMu.Lock()
	defer s.twinsMu.Unlock()
	s.twins[oldID] = twin
}

// findTwin returns the twin of an entity that Grove lacks, or nil. contested reports that the copy of
// another entity has an alias with the name of one of old's, and that no run moves this alias.
func (s *identities) findTwin(old object) (twin object, contested bool, err error) {
	for _, alias := range old.objects("aliases") {
		accessor := s.accessors[object(alias).text("mount_accessor")]
		if accessor == "" {
			continue
		}
		query := object{"alias_name": alias["name"], "alias_mount_accessor": accessor}
		a, err := s.call(s.New, http.MethodPost, "identity/lookup/entity", nil, query)
		if err != nil {
			return nil, false, err
		}
		holder := object(a.Data())
		switch {
		case !holder.has("id"):
		case slices.ContainsFunc(holder.objects("aliases"), func(h map[string]any) bool {
			return h["id"] == alias["id"]
		}):
		case s.isGrovesOwn(entityFolder + holder.text("id")):
			return holder, false, nil
		default:
			contested = true
		}
	}
	return nil, contested, nil
}

// mergeIntoTwin makes the ID of old an ID of its twin. The result is disabled if one of them is.
func (s *identities) mergeIntoTwin(path string, old, twin object) (outcome, error) {
	body := object{"id": old["id"], "name": old["id"], "disabled": old.flag("disabled") || twin.flag("disabled")}
	if err := s.write(path, importPath+"entity", body); err != nil {
		return 0, err
	}
	merge := object{"to_entity_id": twin["id"], "from_entity_ids": old["id"]}
	if err := s.write(path, "identity/entity/merge", merge); err != nil {
		return 0, s.disableIfRefused(path, err)
	}
	s.setTwin(old.text("id"), twin)
	_, err := s.completeTwin(path, old, twin)
	return updated, err
}

// completeTwin is completeEntity for an entity that has a twin.
func (s *identities) completeTwin(path string, old, twin object) (outcome, error) {
	const text = "These users have logged in at both servers since a copy. Their entities keep the IDs that Grove " +
		"gave them. Move the secrets whose paths contain the old IDs."
	old = maps.Clone(old)
	if old["id"] = twin["id"]; strings.HasPrefix(old.text("name"), generatedNamePrefix) {
		old["name"] = twin["name"]
		s.note(path, text)
	} else { // an operator or Terraform has made it, and knows its ID
		s.differ(ChangedField, path, text)
	}
	if strings.HasPrefix(twin.text("name"), generatedNamePrefix) {
		s.assume(entityFolder+twin.text("id"), twin.pick("name")) // as its login has made it
	}
	return s.completeEntity(path, old, twin)
}
