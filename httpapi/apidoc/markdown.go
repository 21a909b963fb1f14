package apidoc

import (
	"regexp"
	"strings"
)

var markdownLink = regexp.MustCompile(`\[([^\]]+)\]\([^)]+\)`)

// withoutLinks replaces the links of a Markdown text, which lead into the manual, by their texts.
func withoutLinks(text string) string {
	if !strings.Contains(text, "](") {
		return text
	}
	return markdownLink.ReplaceAllString(text, "$1")
}

func codeSpan(text string) string { return "`" + text + "`" }

// markdownSyntax matches the identifiers in a plain text, and the words that Markdown interprets.
var markdownSyntax = regexp.MustCompile(`\S*(?:[*<_]|\{\{|://)(?:\S*[^\s.,])?`)

// plainToMarkdown converts the help text of a form.
func plainToMarkdown(text string) string { return markdownSyntax.ReplaceAllStringFunc(text, codeSpan) }

// lineWidth is the width of wrapped prose.
const lineWidth = 100

// Wrap breaks a paragraph into lines that start with indent.
func Wrap(paragraph, indent string) string {
	var b strings.Builder
	column := 0
	for _, word := range strings.Fields(paragraph) {
		if column > 0 && column+1+len(word) > lineWidth {
			b.WriteByte('\n')
			column = 0
		}
		separator := " "
		if column == 0 {
			separator = indent
		}
		b.WriteString(separator + word)
		column += len(separator) + len(word)
	}
	return b.String()
}
