package webhook

import (
	"bytes"
	"fmt"

	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

var layout = &storage.Layout{Objects: []storage.Object{
	{Prefix: configKey, Class: storage.Credential, Retire: retireReplaced},
	{Prefix: retiredKey, Class: storage.Retired, Tombstone: true}, // and replacedPrefix
}}

// retireReplaced stores a configuration for replacedConfigs, under a key that no later restore overwrites.
func retireReplaced(s storage.Store, _ string, e storage.Entry, now token.Instant) storage.Store {
	e.Value = fmt.Appendf(nil, `{"until":%d,%s`, now, bytes.TrimPrefix(e.Value, []byte("{")))
	return s.Put(fmt.Sprint(replacedPrefix, "0-", e.Version), e)
}
