package server

import "strings"

// decodeRetryJoins decodes the forms of retry_join: a block, an empty list, or the JSON of a list of
// blocks as a text, which tools that only write strings produce. The parser has turned other lists
// into repeated blocks.
func (s *storageBlock) decodeRetryJoins(it item, warnings *[]string) error {
	switch v := it.value.(type) {
	case []item:
		return s.decodeRetryJoin(it, warnings)
	case []any:
		if len(v) == 0 {
			return nil
		}
	case string:
		if strings.TrimSpace(v) == "" {
			return nil
		}
		if blocks, err := parseJSON(`{"retry_join": ` + v + `}`); err == nil {
			return s.decodeEmbeddedJoins(it, blocks, warnings)
		}
	}
	return it.errorf(`retry_join: want a block such as { leader_api_addr = "https://host:8200" }, ` +
		`or a list of such blocks`)
}

// decodeEmbeddedJoins decodes the blocks in the text of it. Errors have the position of that text.
func (s *storageBlock) decodeEmbeddedJoins(it item, blocks []item, warnings *[]string) error {
	for _, b := range blocks {
		options, _ := b.value.([]item)
		for i := range options {
			options[i].position = it.position
		}
		b.position = it.position
		if err := s.decodeRetryJoins(b, warnings); err != nil {
			return err
		}
	}
	return nil
}
