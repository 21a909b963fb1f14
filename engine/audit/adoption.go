package audit

import (
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// AdoptionRecord describes a token of an old server that the request with this ID has brought in.
func AdoptionRecord(calendar token.Calendar, id string, t *token.Record) *Record {
	return &Record{PlainRequest: []string{"expire_time"},
		Entry: Entry{Type: "adoption", Auth: storedTokenAuth(calendar, t), Request: &Request{
			ID: id, Operation: "adopt", Path: t.Path, Namespace: &Namespace{ID: "root"},
			Data: map[string]any{"expire_time": calendar.Time(t.Deadline).Format(time.RFC3339Nano)},
		}}}
}
