package textfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/tokengrove/grove/internal/configtext"
)

// DecodeJSONObject adds the fields of a JSON object to a map, with numbers as json.Number. An error
// starts with line:column, and quotes no value.
func DecodeJSONObject(text string, into *map[string]any) error {
	const space = " \t\r\n"
	failAt := func(offset int, reason string) error {
		return fmt.Errorf("%v: not a JSON object: %s", configtext.Position(text, max(0, offset)), reason)
	}
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	err := d.Decode(into)
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		read := text[:min(len(text), int(syntax.Offset))] // ends with the wrong character or sequence
		if strings.HasPrefix(syntax.Error(), "invalid escape sequence") {
			// The library quotes the sequence, which may be a part of a password.
			return failAt(strings.LastIndexByte(read, '\\'), "invalid escape sequence in string")
		}
		_, size := utf8.DecodeLastRuneInString(read)
		return failAt(len(read)-size, syntax.Error())
	}
	switch {
	case errors.Is(err, io.EOF):
		return failAt(0, "the text is empty")
	case errors.Is(err, io.ErrUnexpectedEOF):
		return failAt(len(strings.TrimRight(text, space)), "the text ends before the closing brace")
	case err != nil:
		return failAt(len(text)-len(strings.TrimLeft(text, space)), "want an opening brace")
	}
	// Editors of DOS end a file with Ctrl-Z.
	if rest := strings.TrimLeft(text[d.InputOffset():], space+"\x1a"); rest != "" {
		return failAt(len(text)-len(rest), "there is text after the closing brace")
	}
	return nil
}
