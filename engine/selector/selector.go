// Package selector parses the names with which templates refer to an entity, its aliases and its
// groups. Templated policies and the roles of identity tokens share them.
//
// Contract: the package reads no state. Parse accepts Vault's selectors, and also the path of a
// login method in the place of its accessor.
package selector

import "strings"

// Object is the object that a selector reads.
type Object uint8

// The objects. The zero Object is that of an invalid selector, which has no value.
const (
	Entity          Object = iota + 1
	AliasByAccessor        // the entity's alias at the mount with an accessor
	AliasByPath            // the entity's alias at the mount with a path
	GroupByID              // a group of which the entity is a direct or indirect member
	GroupByName
)

// Field is the part of an object that a selector reads.
type Field uint8

// The fields. GroupIDs and GroupNames belong to the entity, and CustomMetadata to an alias.
const (
	ID Field = iota + 1
	Name
	Metadata
	CustomMetadata
	GroupIDs
	GroupNames
)

// Selector is a parsed selector.
type Selector struct {
	Object Object
	// Ref is the accessor or the full path of an alias's mount, or the ID or the name of a group.
	Ref   string
	Field Field
	// Key is a key of the metadata. Without one, the selector stands for the whole map.
	Key string
}

// IsText reports whether the value of s is one text, and not a list or a map.
func (s *Selector) IsText() bool { return s.Field == ID || s.Field == Name || s.Key != "" }

// Parse parses the text between "{{" and "}}". It returns the zero Selector and false if that is
// no selector.
func Parse(text string) (Selector, bool) {
	text = strings.TrimSpace(text)
	var s Selector
	if rest, ok := strings.CutPrefix(text, "identity.entity.aliases."); ok {
		s = parseAlias(rest)
	} else if rest, ok := strings.CutPrefix(text, "identity.entity."); ok {
		s = parseEntity(rest)
	} else if rest, ok := strings.CutPrefix(text, "identity.groups.ids."); ok {
		s = parseReference(GroupByID, rest)
	} else if rest, ok := strings.CutPrefix(text, "identity.groups.names."); ok {
		s = parseReference(GroupByName, rest)
	}
	if s.Field == 0 {
		return Selector{}, false
	}
	return s, true
}

func parseEntity(text string) Selector {
	switch text {
	case "groups.ids":
		return Selector{Object: Entity, Field: GroupIDs}
	case "groups.names":
		return Selector{Object: Entity, Field: GroupNames}
	}
	return parseField(Entity, text)
}

// parseAlias takes a reference that starts with "auth_" and has no slash for an accessor. Any other
// is a path, whose "auth/" and final slash are optional.
func parseAlias(text string) Selector {
	s := parseReference(AliasByAccessor, text)
	if !strings.HasPrefix(s.Ref, "auth_") || strings.Contains(s.Ref, "/") {
		s.Object, s.Ref = AliasByPath, "auth/"+strings.TrimPrefix(strings.Trim(s.Ref, "/"), "auth/")+"/"
	}
	return s
}

// parseReference parses "REF.FIELD". Paths and names may have dots, so the reference ends at the
// first dot that a field follows.
func parseReference(object Object, text string) Selector {
	for i := 1; i < len(text); i++ {
		if text[i] != '.' {
			continue
		}
		if s := parseField(object, text[i+1:]); s.Field != 0 {
			s.Ref = text[:i]
			return s
		}
	}
	return Selector{}
}

func parseField(object Object, text string) Selector {
	name, key, hasKey := strings.Cut(text, ".")
	s := Selector{Object: object, Key: key}
	switch {
	case hasKey && key == "":
	case text == "id":
		s.Field = ID
	case text == "name":
		s.Field = Name
	case name == "metadata":
		s.Field = Metadata
	case name == "custom_metadata" && object == AliasByAccessor:
		s.Field = CustomMetadata
	}
	return s
}
