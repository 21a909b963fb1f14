package keyimport

import (
	"fmt"
	"strings"

	"github.com/tokengrove/grove/internal/lazyregexp"
)

var (
	// endStem matches anywhere in a simplified header.
	endStem = lazyregexp.New(`revo[kc]|delet|disabl|enabl|expir|suspen|deactiv|inactiv|isactive|archiv|invalid|isvalid|valid(to|until|thr|till)|` +
		`notafter|cancel|remov|terminat|destroy|purg|tombston|deadline|lifetime|maxage|compromis|(black|deny|block)list|enddate|endtime|status`)
	// endWord matches the words that are also parts of harmless ones, as in last_activity.
	endWord = lazyregexp.New(`\b(active|valid|validity|state|until|till|exp|ttl|ends?|ended|blocked|locked|banned|paused|frozen|retired|leaked|` +
		`alive|dead|live|closed|trashed|discarded|withdrawn|rotated|replaced|sunset|void|voided)\b`)
	wordBorder = lazyregexp.New(`([a-z0-9])([A-Z])|[^A-Za-z0-9]`)
)

// checkUnknown refuses a header without a meaning that looks like a state or a deadline. Ignoring its
// column would bring keys back that have ended in the old system.
func checkUnknown(header string) error {
	words := strings.ToLower(wordBorder.ReplaceAllString(header, "$1 $2"))
	if !endStem.MatchString(simplify(header)) && !endWord.MatchString(words) {
		return nil
	}
	return fmt.Errorf("the column %[1]q may say that a key has ended: "+
		"choose the column mapping revoked=%[1]s if a value marks the key as ended, "+
		"active=%[1]s for a status, expires=%[1]s for a deadline, or ignore=%[1]s", shownHeader(header))
}

// shownHeader returns the start of a header for a message.
func shownHeader(header string) string {
	return fmt.Sprintf("%.64s", strings.ToValidUTF8(trim(header), "?"))
}
