package view

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/output"
)

// minWidthForIDs is the width of a terminal from which an event shows its ID.
const minWidthForIDs = 100

// Event formats the JSON of an event. Fields that it does not know appear as key=value, so it also
// shows the events of newer servers. A narrow terminal gets no ID, and the details are cut at its end.
func Event(data []byte, width int) (output.Line, error) {
	var e struct {
		ID    string
		Time  time.Time
		Type  string
		Token Token
	}
	var details map[string]any
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	if err := errors.Join(json.Unmarshal(data, &e), d.Decode(&details)); err != nil {
		return output.Line{}, fmt.Errorf("decoding an event: %w", err)
	}
	for _, shown := range []string{"id", "index", "time", "type", "token"} {
		delete(details, shown)
	}
	if e.Token.Namespace != "" {
		details["namespace_path"] = e.Token.Namespace
	}
	id := fmt.Sprintf("%-8s ", e.ID)
	if width > 0 && width < minWidthForIDs {
		id = ""
	}
	parts := []string{
		fmt.Sprintf("%s  %s%-14s", e.Time.Local().Format(time.TimeOnly), id, e.Type),
		e.Token.Accessor, e.Token.DisplayName, output.Pairs(flatten("", details)),
		output.Pairs(flatten("meta.", e.Token.Meta)),
	}
	parts = slices.DeleteFunc(parts, func(p string) bool { return p == "" })
	return output.Line{Text: output.Truncate(strings.Join(parts, "  "), width), Style: eventStyle(e.Type)}, nil
}

// flatten replaces nested objects with keys such as "lease.id".
func flatten(prefix string, object map[string]any) map[string]any {
	flat := map[string]any{}
	for key, v := range object {
		if nested, ok := v.(map[string]any); ok {
			maps.Copy(flat, flatten(prefix+key+".", nested))
		} else {
			flat[prefix+key] = v
		}
	}
	return flat
}

func eventStyle(eventType string) output.Style {
	switch eventType {
	case "token.created", "token.unlocked":
		return output.Green
	case "token.revoked", "token.key_revoked":
		return output.Red
	case "token.locked", "token.binding_refused", "leader.changed":
		return output.Yellow
	}
	return output.Plain
}
