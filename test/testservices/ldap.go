package testservices

import (
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	ber "github.com/go-asn1-ber/asn1-ber"
	"github.com/go-ldap/ldap/v3"
)

// LDAP is a fake directory without TLS. It supports binds and searches. A search returns the
// entries that were registered for exactly its filter.
type LDAP struct {
	URL string
	// EndlessPages makes every search offer a further page.
	EndlessPages atomic.Bool

	t         testing.TB
	mu        sync.Mutex
	passwords map[string]string // passwords by DN
	found     map[string][]*ldap.Entry
	slow      time.Duration
	broken    func(net.Conn)
	requests  []string
	conns     map[net.Conn]bool
}

// NewLDAP runs a fake directory until the end of the test.
func NewLDAP(t testing.TB) *LDAP {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	d := &LDAP{
		URL: "ldap://" + l.Addr().String(), t: t, passwords: map[string]string{},
		found: map[string][]*ldap.Entry{}, conns: map[net.Conn]bool{},
	}
	var all sync.WaitGroup
	all.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return // closed
			}
			d.mu.Lock()
			d.conns[c] = true
			d.mu.Unlock()
			all.Go(func() { d.serve(c) })
		}
	})
	t.Cleanup(func() {
		l.Close()
		d.mu.Lock()
		for c := range d.conns { // order: irrelevant for closing
			c.Close()
		}
		d.mu.Unlock()
		all.Wait()
	})
	return d
}

// Put sets the password of a user, and creates the user if needed.
func (d *LDAP) Put(dn, password string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.passwords[dn] = password
}

// Find registers the entries that a search with filter returns.
func (d *LDAP) Find(filter string, found ...*ldap.Entry) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.found[filter] = found
}

// Slow delays the binds of existing users, to simulate password hashing.
func (d *LDAP) Slow(t time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.slow = t
}

// Break makes f handle all new connections. A nil f restores normal behavior.
func (d *LDAP) Break(f func(net.Conn)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.broken = f
}

// Asked returns the requests since the last call, as "bind DN" and "search BASE FILTER".
func (d *LDAP) Asked() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	requests := d.requests
	d.requests = nil
	return requests
}

func (d *LDAP) serve(c net.Conn) {
	defer func() {
		c.Close()
		d.mu.Lock()
		delete(d.conns, c)
		d.mu.Unlock()
	}()
	d.mu.Lock()
	broken := d.broken
	d.mu.Unlock()
	if broken != nil {
		broken(c)
		return
	}
	for {
		p, err := ber.ReadPacket(c)
		if err != nil || len(p.Children) < 2 {
			return
		}
		id, op := p.Children[0].Value, p.Children[1]
		var out []*ber.Packet
		switch op.Tag {
		case ldap.ApplicationBindRequest:
			out = append(out, result(ldap.ApplicationBindResponse, d.bind(text(op.Children[1]), text(op.Children[2]))))
		case ldap.ApplicationSearchRequest:
			for _, e := range d.search(op) {
				out = append(out, entry(e))
			}
			out = append(out, result(ldap.ApplicationSearchResultDone, ldap.LDAPResultSuccess))
		case ldap.ApplicationExtendedRequest:
			out = append(out, result(ldap.ApplicationExtendedResponse, ldap.LDAPResultProtocolError))
		default: // unbind
			return
		}
		for _, body := range out {
			m := ber.NewSequence("")
			m.AppendChild(ber.NewInteger(ber.ClassUniversal, ber.TypePrimitive, ber.TagInteger, id, ""))
			m.AppendChild(body)
			if body.Tag == ldap.ApplicationSearchResultDone && d.EndlessPages.Load() {
				controls := ber.Encode(ber.ClassContext, ber.TypeConstructed, 0, nil, "")
				controls.AppendChild((&ldap.ControlPaging{Cookie: []byte("more")}).Encode())
				m.AppendChild(controls)
			}
			if _, err := c.Write(m.Bytes()); err != nil {
				return
			}
		}
	}
}

func text(p *ber.Packet) string { return p.Data.String() }

// bind is as strict as slapd: a name without a password is refused.
func (d *LDAP) bind(dn, password string) uint16 {
	d.mu.Lock()
	d.requests = append(d.requests, "bind "+dn)
	want, known := d.passwords[dn]
	slow := d.slow
	d.mu.Unlock()
	if known {
		<-time.After(slow)
	}
	switch {
	case dn == "" && password == "", known && password != "" && password == want:
		return ldap.LDAPResultSuccess
	case password == "":
		return ldap.LDAPResultUnwillingToPerform
	}
	return ldap.LDAPResultInvalidCredentials
}

func (d *LDAP) search(op *ber.Packet) []*ldap.Entry {
	filter, err := ldap.DecompileFilter(op.Children[6])
	if err != nil {
		d.t.Errorf("a search without a filter: %v", err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.requests = append(d.requests, strings.TrimSpace("search "+text(op.Children[0])+" "+filter))
	return d.found[filter]
}

func result(tag ber.Tag, code uint16) *ber.Packet {
	p := ber.Encode(ber.ClassApplication, ber.TypeConstructed, tag, nil, "")
	p.AppendChild(ber.NewInteger(ber.ClassUniversal, ber.TypePrimitive, ber.TagEnumerated, int64(code), ""))
	p.AppendChild(octets("")) // matchedDN
	p.AppendChild(octets("s3cret"))
	return p
}

func entry(e *ldap.Entry) *ber.Packet {
	p := ber.Encode(ber.ClassApplication, ber.TypeConstructed, ldap.ApplicationSearchResultEntry, nil, "")
	p.AppendChild(octets(e.DN))
	all := ber.NewSequence("")
	for _, a := range e.Attributes {
		one, values := ber.NewSequence(""), ber.Encode(ber.ClassUniversal, ber.TypeConstructed, ber.TagSet, nil, "")
		for _, v := range a.Values {
			values.AppendChild(octets(v))
		}
		one.AppendChild(octets(a.Name))
		one.AppendChild(values)
		all.AppendChild(one)
	}
	p.AppendChild(all)
	return p
}

func octets(s string) *ber.Packet {
	return ber.NewString(ber.ClassUniversal, ber.TypePrimitive, ber.TagOctetString, s, "")
}
