package cert

import (
	"bytes"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"fmt"
	"math/big"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/test/testservices"
)

// upgraded runs a handler in a cluster that has largeMountVersion, and commits its writes.
func (w *testMount) upgraded(h engine.Handler, v values) (*engine.Response, error) {
	rq := w.Request(engine.Write, "", v)
	rq.SupportsVersion = func(version uint32) bool { return version <= largeMountVersion }
	return w.Serve(w.Context(), rq, h)
}

func (w *testMount) mustUpgraded(h engine.Handler, v values) *engine.Response {
	w.Helper()
	rs, err := w.upgraded(h, v)
	if err != nil {
		w.Fatal(err)
	}
	return rs
}

// crlOfSerials returns an unsigned CRL of version 1 with the serial numbers from 1 to count.
func crlOfSerials(t *testing.T, count int) string {
	var entries []byte
	for n := 1; n <= count; n++ {
		serial := big.NewInt(int64(n))
		digits := serial.FillBytes(make([]byte, serial.BitLen()/8+1))
		entries = append(entries, 0x30, byte(len(digits)+17), asn1.TagInteger, byte(len(digits)))
		entries = append(append(entries, digits...), "\x17\x0d260101000000Z"...)
	}
	var list certificateList
	empty := asn1.RawValue{Tag: asn1.TagSequence, IsCompound: true}
	list.Signed.Algorithm, list.Signed.Issuer, list.Signed.ThisUpdate = empty, empty, time.Unix(0, 0).UTC()
	list.Signed.Entries = asn1.RawValue{Tag: asn1.TagSequence, IsCompound: true, Bytes: entries}
	der, err := asn1.Marshal(list)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der}))
}

func TestCRLWithSeveralParts(t *testing.T) {
	w := newTestMount(t, nil)
	const count = serialsPerPart + 10
	logIn := func(serial int64, entry string) {
		t.Helper()
		w.wantLogin(entry, noMatch, w.ca.Issue("bob", func(c *x509.Certificate) { c.SerialNumber = big.NewInt(serial) }), nil)
	}
	large := values{"name": "all", "crl": crlOfSerials(t, count)}
	w.Refused(fsm.Invalid, "at most 52428 certificates until the cluster version is 10", engine.Write, "crls/all", large)
	w.mustUpgraded(writeCRL, large)
	for _, serial := range []int64{1, serialsPerPart, serialsPerPart + 1, count} {
		logIn(serial, "")
	}
	logIn(count+1, "web")
	w.Lists("crls", "all")
	if got := len(w.Must(engine.Read, "crls/all", nil)["serials"].(map[string]any)); got != count {
		t.Errorf("got %d serials, want %d", got, count)
	}
	withParts := w.Store
	w.Write("crls/all", values{"crl": crlOfSerials(t, 1)})
	logIn(1, "")
	logIn(count, "web")
	w.Store = withParts // as after a restore
	logIn(count, "")
	w.Must(engine.Delete, "crls/all", nil)
	logIn(count, "web")
}

func TestLargestCRLFitsIntoATransaction(t *testing.T) {
	parts := maxRevoked/serialsPerPart + 1
	if size := maxRevoked*serialSize + (parts+1)*storage.MaxKey; size > fsm.MaxTransactionBytes {
		t.Errorf("got %d bytes, want at most %d", size, fsm.MaxTransactionBytes)
	}
}

// addHolders adds entries for the common names "holder-0" and so on.
func (w *testMount) addHolders(count int) {
	w.Write("certs/web", values{"allowed_common_names": []string{"HOLDER"}})
	stored := w.Store.Find("cert/web").Value
	for i := range count {
		name := fmt.Sprintf("holder-%d", i)
		w.Store = w.Store.Put("cert/"+name, storage.Entry{Value: bytes.Replace(stored, []byte("HOLDER"), []byte(name), 1), Version: 1})
	}
}

func TestLoginAmongManyEntries(t *testing.T) {
	w := newTestMount(t, nil)
	w.addHolders(5000)
	login := w.Method.(method).login
	wantEntry := func(want string) *engine.Tx {
		t.Helper()
		if got := w.mustUpgraded(login, nil).Login.Metadata["cert_name"]; got != want {
			t.Errorf("got the entry %q, want %q", got, want)
		}
		return w.Last
	}
	c := w.ca.Issue("holder-4711")
	w.presentCert(c)
	var command fsm.Transact
	if wantEntry("holder-4711").Into(&command); len(command.Reads) > 3 {
		t.Errorf("a login reads %d entries, want at most 3", len(command.Reads))
	}
	previous := "holder-4711"
	for _, step := range []struct {
		change engine.Handler
		fields values
		want   string
	}{
		{writeEntry, values{"name": "holder-1", "allowed_common_names": []string{"holder-*"}}, "holder-1"},
		{writeEntry, values{"name": "pin", "certificate": testservices.PEM(c.Leaf)}, "pin"},
		{deleteEntry, values{"name": "pin"}, "holder-1"},
		{writeCRL, values{"name": "none", "crl": w.ca.Revoke()}, "holder-1"},
		{writeCRL, values{"name": "none", "crl": crlOfSerials(t, 1)}, "holder-1"},
	} {
		earlier := wantEntry(previous)
		w.mustUpgraded(step.change, step.fields)
		if earlier.StillValid(w.Store) {
			t.Errorf("a login does not conflict with the change of %s", step.fields["name"])
		}
		previous = step.want
	}
}
