package ldap

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	ber "github.com/go-asn1-ber/asn1-ber"
	"github.com/go-ldap/ldap/v3"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm"
)

func element(tag byte, content []byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{tag, 0x84}, uint32(len(content))), content...)
}

func TestMessageShapes(t *testing.T) {
	null, deep := []byte{5, 0}, []byte{5, 0}
	for range maxDepth + 1 {
		deep = element(0x30, deep)
	}
	for name, c := range map[string]struct {
		message []byte
		want    error
	}{
		"full":           {element(0x30, bytes.Repeat(null, maxElements-1)), nil},
		"wide":           {element(0x30, bytes.Repeat(null, maxElements)), errMessageShape},
		"deep":           {deep, errMessageShape},
		"indefinite":     {[]byte{0x30, 0x80, 0, 0}, errMessageShape},
		"large controls": {element(0x30, element(controlsTag, element(4, make([]byte, maxControlsSize)))), errMessageShape},
		"long child":     {[]byte{0x30, 2, 4, 1, 'x'}, io.EOF},
	} {
		left := maxElements
		if err := readElement(bytes.NewReader(c.message), 0, &left); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

// The library must not find more elements in a message than the check has counted.
func FuzzReadElement(f *testing.F) {
	f.Add(element(0x30, []byte{2, 1, 1, 0x61, 2, 5, 0}))
	var count func(p *ber.Packet) int
	count = func(p *ber.Packet) int {
		n := 1
		for _, child := range p.Children {
			n += count(child)
		}
		return n
	}
	f.Fuzz(func(t *testing.T, message []byte) {
		left := maxElements
		if readElement(bytes.NewReader(message), 0, &left) != nil {
			return
		}
		if p, err := ber.DecodePacketErr(message); err == nil && count(p) != maxElements-left {
			t.Errorf("counted %d elements, want %d", maxElements-left, count(p))
		}
	})
}

const groupsOfAmy = "(|(memberUid=amy)(member=" + amy + ")(uniqueMember=" + amy + "))"

// newTeamMount is newTestMount for a namespace.
func newTeamMount(t *testing.T, config values) *testMount {
	w := newTestMount(t, config)
	w.Outside = &remote.Outside{DialFunc: remote.Node().DialFunc}
	return w
}

func TestAnswersToANamespaceAreBounded(t *testing.T) {
	half := ldap.NewEntry("cn=g,ou=groups,dc=x", map[string][]string{"cn": slices.Repeat([]string{"g"}, maxElements/2)})
	w := newTeamMount(t, nil)
	w.dir.Find(groupsOfAmy, half, half)
	w.Refused(fsm.Unavailable, "more than 131072 elements", engine.Write, "login/amy", values{"password": "amys"})
}

func TestPagesOfANamespaceEnd(t *testing.T) {
	w := newTeamMount(t, values{"max_page_size": int64(1)})
	w.dir.EndlessPages.Store(true)
	w.Refused(fsm.Unavailable, "more than 131072 elements", engine.Write, "login/amy", values{"password": "amys"})
}

func TestUserOfANamespaceHasManyGroups(t *testing.T) {
	var names []string
	var entries []*ldap.Entry
	for i := range 10_000 {
		entries = append(entries, group(fmt.Sprint("group-", i)))
		names = append(names, fmt.Sprintf("cn=group-%d,ou=security groups,ou=europe,dc=example,dc=com", i))
	}
	t.Run("entries", func(t *testing.T) {
		w := newTeamMount(t, values{"max_page_size": int64(500)})
		w.dir.Find(groupsOfAmy, entries...)
		w.mustLogin("amy", "amys")
	})
	t.Run("memberOf", func(t *testing.T) {
		w := newTeamMount(t, values{"groupattr": "memberOf"})
		w.dir.Find(groupsOfAmy, ldap.NewEntry(amy, map[string][]string{"memberOf": names}))
		w.mustLogin("amy", "amys")
	})
}

func TestFilterOfANamespaceNamesManyGroups(t *testing.T) {
	groups := strings.Repeat("(memberOf=cn=developers,ou=groups,dc=example,dc=com)", 100)
	w := newTeamMount(t, nil)
	w.Write("config", values{"userfilter": "(&(uid={{.Username}})(|" + groups + "))"})
	w.dir.Find("(&(uid=amy)(|"+groups+"))", person(amy, "amy"))
	w.mustLogin("amy", "amys")
}

func TestFiltersAreBounded(t *testing.T) {
	for want, template := range map[string]string{
		"operators": "(" + strings.Repeat("!", maxOperators) + "(a=b))",
		"bytes":     "(a=" + strings.Repeat("{{.UserDN}}", 40) + ")",
	} {
		_, err := renderFilter(template, map[string]string{".UserDN": strings.Repeat("x", 1000)})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error about %s", err, want)
		}
	}
}
