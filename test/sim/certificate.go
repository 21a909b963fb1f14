package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// certificatePath is the path at which hookMount issues certificates.
const certificatePath = hookMount + "a"

var certificateIssuers = []string{"old", "new"}

// modelCertificate is a certificate of the model, until it expires.
type modelCertificate struct {
	mount, serial, issuer string
	stored, notAfter      token.Instant
	holder                *modelToken // nil unless it is tied
	revoked               bool        // by anything but the end of its token
}

func (c *modelCertificate) good(at token.Instant) bool {
	return !c.revoked && (c.holder == nil || c.holder.alive(at))
}

func (c *modelCertificate) expired(at token.Instant) bool { return c.notAfter.Add(time.Second) <= at }

// certificateModel models the table of certificates.
type certificateModel struct {
	rows []*modelCertificate
	// touched are the serials in the current entry. The generator avoids them for revocations, whose
	// conflicts depend on the revocation lists that listed reads from before the entry.
	touched []string
	// pathRevoked is set if the current entry has revoked certificatePath, which takes effect at its end.
	pathRevoked bool
	listed      func(mount, serial string) bool
	lists       map[[2]string]seenList // by mount and issuer

	// The certificates from before the last leap stay until retainedUntil.
	lastEntry, leap, retainedUntil token.Instant
	leaps                          byte // a part of new serials, because the retained ones are taken
}

// seenList is a revocation list as the machine has last shown it.
type seenList struct {
	version token.Instant
	serials []string
}

func (m *certificateModel) find(mount, serial string) *modelCertificate {
	i := slices.IndexFunc(m.rows, func(c *modelCertificate) bool { return c.mount == mount && c.serial == serial })
	if i < 0 {
		return nil
	}
	return m.rows[i]
}

// certificateCommand issues or revokes a certificate. There are few serials, so some repeat.
func (g *generator) certificateCommand() fsm.Command {
	c := &fsm.ChangeCertificates{Step: g.leaseStep(), Path: certificatePath}
	serial, certificates := []byte{byte(1 + g.r.IntN(24)), g.m.certificates.leaps}, &g.m.certificates
	if g.r.IntN(4) == 0 && !slices.Contains(certificates.touched, string(serial)) {
		c.Revoked = []fsm.CertificateRevocation{{Certificate: fsm.CertificateDescription{Serial: serial}, At: g.m.at}}
	} else {
		c.Added = []fsm.NewCertificate{{Tied: g.r.IntN(3) != 0, Certificate: fsm.CertificateDescription{
			Serial: serial, Issuer: certificateIssuers[g.r.IntN(2)], NotAfter: g.m.at.Add(g.seconds(1, 200)),
		}}}
	}
	certificates.touched = append(certificates.touched, string(serial))
	return c
}

// conflicts reports whether c revokes an unexpired certificate that is in its revocation list.
func (m *certificateModel) conflicts(c *fsm.ChangeCertificates) bool {
	return len(c.Revoked) > 0 && m.listed(c.Step.UUID, string(c.Revoked[0].Certificate.Serial))
}

func (m *model) changeCertificates(c *fsm.ChangeCertificates, caller *modelToken) fsm.Code {
	if m.stage < raised {
		return fsm.Invalid
	}
	var added []*modelCertificate
	for _, n := range c.Added {
		d := &n.Certificate
		row := &modelCertificate{mount: c.Step.UUID, serial: string(d.Serial), issuer: d.Issuer, notAfter: d.NotAfter}
		row.stored = m.at
		switch {
		case m.certificates.find(row.mount, row.serial) != nil:
			return fsm.Invalid
		case !n.Tied:
		case caller == nil, caller.rec.NumUses > 0 && caller.rec.UsesLeft == 0:
			return fsm.Invalid
		case m.quotaRefuses(counted{path: c.Path, entity: ownerOf(&caller.rec)}):
			return fsm.TooMany
		default:
			row.holder = caller
		}
		added = append(added, row)
	}
	if code, _ := m.transact(&c.Step); code != 0 {
		return code
	}
	m.certificates.rows = append(m.certificates.rows, added...)
	for _, r := range c.Revoked {
		if row := m.certificates.find(c.Step.UUID, string(r.Certificate.Serial)); row != nil {
			row.revoked = true
		}
	}
	return 0
}

// revokeBelow notes the revocation of a prefix, which ends with a slash.
func (m *certificateModel) revokeBelow(prefix string) {
	m.pathRevoked = m.pathRevoked || strings.HasPrefix(certificatePath+"/", prefix)
}

// endEntry revokes and removes certificates, as the machine does after the commands of an entry.
func (m *certificateModel) endEntry(at token.Instant, mounts *mountModel, hasDeletedEntity func(*modelToken) bool) {
	enabled := map[string]bool{}
	for _, uuid := range mounts.uuid { // order: fills a map
		enabled[uuid] = true
	}
	for _, c := range m.rows {
		if c.holder != nil && (m.pathRevoked || !enabled[c.mount] || hasDeletedEntity(c.holder)) {
			c.revoked = true
		}
	}
	m.touched, m.pathRevoked = nil, false
	m.noteLeap(at)
	m.rows = slices.DeleteFunc(m.rows, func(c *modelCertificate) bool {
		retained := c.stored < m.leap && at < m.retainedUntil
		return c.expired(at) && !retained || !enabled[c.mount] && !c.revoked
	})
}

// noteLeap retains the certificates if an entry comes a minute after a deadline that it is the first to pass.
func (m *certificateModel) noteLeap(at token.Instant) {
	left, missed := m.retainedUntil.Sub(m.lastEntry), at.Add(-time.Minute)
	if left > 0 && m.retainedUntil <= missed ||
		slices.ContainsFunc(m.rows, func(c *modelCertificate) bool { return c.expired(missed) && !c.expired(m.lastEntry) }) {
		if left <= 0 {
			left = 30 * 24 * time.Hour
		}
		m.leap, m.retainedUntil, m.leaps = at, at.Add(max(left, time.Hour)), m.leaps+1
	}
	m.lastEntry = at
}

// compare checks the status of each certificate, and the revocation lists with their versions.
func (m *certificateModel) compare(machine *fsm.Machine, at token.Instant) error {
	if n := machine.Metrics().Certificates; n != len(m.rows) {
		return fmt.Errorf("%d certificates, want %d", n, len(m.rows))
	}
	for _, c := range m.rows {
		got, found := machine.Certificates().Find(c.mount, c.serial, at)
		if !found && c.expired(at) {
			continue
		}
		if !found || c.expired(at) || (got.RevokedAt == 0) != c.good(at) {
			return fmt.Errorf("certificate %x: found %v, revoked at %d, want good %v",
				c.serial, found, got.RevokedAt, c.good(at))
		}
		if listed := got.Listed != 0; listed && c.good(at) || !listed && (c.revoked || !c.good(at) && isClean(machine, at)) {
			return fmt.Errorf("certificate %x: listed %v, but good %v", c.serial, listed, c.good(at))
		}
		if err := m.compareList(machine, c); err != nil {
			return err
		}
	}
	return nil
}

// compareList checks that the list of c has another, higher version whenever its entries have changed.
func (m *certificateModel) compareList(machine *fsm.Machine, c *modelCertificate) error {
	list := machine.RevocationList(c.mount, c.issuer)
	seen, before := seenList{version: list.Version}, m.lists[[2]string{c.mount, c.issuer}]
	for serial := range list.All {
		seen.serials = append(seen.serials, serial)
	}
	if seen.version < before.version || seen.version == before.version && !slices.Equal(seen.serials, before.serials) {
		return fmt.Errorf("the list of %s went from %+v to %+v", c.issuer, before, seen)
	}
	m.lists[[2]string{c.mount, c.issuer}] = seen
	return nil
}
