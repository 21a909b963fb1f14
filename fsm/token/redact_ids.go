package token

import "bytes"

// minFoundLength is the shortest text after hvs. or hvb. that counts as a token.
const minFoundLength = 20

// ReplaceIDs returns text with a replacement for each ID that has one of Grove's forms. It does not
// change text, and returns it if there is none. JSON stays valid.
//
// A key with a wrong checksum counts as an ID, because it may differ from a working key in a single
// character. An ID with a hyphen as its separator also counts, because that is its form in a
// display name.
func ReplaceIDs(text []byte, replacement func(ID) string) []byte {
	if !mayContainID(text) {
		return text
	}
	var out []byte
	copied := 0
	for i := 2; i < len(text); i++ {
		if c := text[i]; c != '.' && c != '_' && c != '-' {
			continue
		}
		if start, end := findID(text[copied:], i-copied); end > 0 {
			out = append(append(out, text[copied:copied+start]...), replacement(ID(text[copied+start:copied+end]))...)
			copied += end
			i = copied - 1
		}
	}
	if copied == 0 {
		return text
	}
	return append(out, text[copied:]...)
}

// mayContainID is a quick test that rules out most texts, faster than a look at each byte. It runs
// for every audit record.
func mayContainID(text []byte) bool {
	for _, separator := range []string{"_", "-"} {
		for _, rest, found := bytes.Cut(text, []byte(separator)); found; _, rest, found = bytes.Cut(rest, []byte(separator)) {
			if countWordBytes(rest, false) >= KeyBodyLength {
				return true
			}
		}
	}
	return bytes.Contains(text, []byte("hv"))
}

// findID returns the bounds of the ID whose prefix ends with the separator at text[i]. end is 0 if
// there is none.
func findID(text []byte, i int) (start, end int) {
	before, body := text[:i], text[i+1:]
	if bytes.HasSuffix(before, []byte("hvs")) || bytes.HasSuffix(before, []byte("hvb")) {
		if n := countWordBytes(body, text[i] == '.'); n >= minFoundLength {
			return i - len("hvs"), i + 1 + n
		}
	}
	n := countWordBytes(body, false)
	if text[i] == '.' || n < KeyBodyLength {
		return 0, 0
	}
	end = i + 1 + KeyBodyLength
	for start = max(0, i+1-MaxKeyPrefix); start < i; start++ {
		if _, intact := ID(text[start:end]).KeyPrefix(); intact && !isInEscape(text, start) {
			return start, end
		} else if intact {
			return i + 1, end
		}
	}
	if n > KeyBodyLength {
		return 0, 0
	}
	return i + 1, end
}

// isInEscape reports whether text[i] may be a part of an escape sequence of JSON.
func isInEscape(text []byte, i int) bool {
	if i > 0 && text[i-1] == '\\' {
		return true
	}
	return bytes.Contains(text[max(0, i-len(`\u000`)):i], []byte(`\u`))
}

// countWordBytes returns the number of letters and digits at the start of text. If base64 is set,
// hyphens and underscores count too.
func countWordBytes(text []byte, base64 bool) int {
	for i, c := range text {
		lower := c | 0x20
		switch {
		case '0' <= c && c <= '9':
		case 'a' <= lower && lower <= 'z':
		case base64 && (c == '-' || c == '_'):
		default:
			return i
		}
	}
	return len(text)
}
