package authority

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi/request"
)

// Dependents describes the valid certificates below an authority, at any depth.
type Dependents struct {
	Certificates int    `json:"certificates"`
	Summary      string `json:"summary"`
}

// OfCertificate returns the dependents of a CA's certificate, and nil for any other certificate.
func OfCertificate(rq *request.Context, der []byte) *Dependents {
	id := identityOf(der)
	if id == "" {
		return nil
	}
	h := readHierarchy(rq)
	return h.below(h.issuers[id])
}

// OfIssuers returns the dependents of issuers of the mount with that UUID.
func OfIssuers(rq *request.Context, uuid string, names []string) *Dependents {
	var issuers []issuer
	for _, name := range names {
		issuers = append(issuers, issuer{uuid, name})
	}
	return readHierarchy(rq).below(issuers)
}

// AdviseOfDisabling says what depends on the issuers of a mount that the request disables.
func AdviseOfDisabling(rq *request.Context, path string) {
	mt := rq.Scope().MountOf(path)
	if mt.Path != path {
		return
	}
	var hasCertificates bool
	rq.Scope().View(func(v fsm.ScopeView) { hasCertificates = v.Certificates().OfMount(mt.UUID).Exist() })
	if !hasCertificates {
		return
	}
	h := readHierarchy(rq)
	issuers := slices.AppendSeq(slices.Collect(maps.Keys(h.leaves)), maps.Keys(h.signedCAs))
	if d := h.below(slices.DeleteFunc(issuers, func(i issuer) bool { return i.mount != mt.UUID })); d.Certificates > 0 {
		rq.Advise("The certificate authority of the mount ends with it, and serves no more revocations. %s", d.Summary)
	}
}

// issuer is an authority in one mount.
type issuer struct{ mount, name string }

// hierarchy tells which authority has signed what.
type hierarchy struct {
	mounts     []mount.Mount
	issuers    map[identity][]issuer
	identities map[issuer]identity
	leaves     map[issuer]int
	signedCAs  map[issuer][]identity
}

func readHierarchy(rq *request.Context) *hierarchy {
	h := &hierarchy{
		issuers: map[identity][]issuer{}, identities: map[issuer]identity{},
		leaves: map[issuer]int{}, signedCAs: map[issuer][]identity{},
	}
	var view fsm.CertificateView
	rq.Scope().View(func(v fsm.ScopeView) {
		view, h.mounts = fsm.AcrossNamespaces(v).Certificates().View(), v.MountTable().All()
	})
	for c := range view.ByExpiry {
		if c.Expired(rq.Clock().NowDate()) || view.Listed(c) != 0 || (c.IsIssuer() && view.IsRemoved(c.Mount())) {
			continue
		}
		var id identity
		if c.Role() == "" { // no role issues a CA
			id = identityOf(c.Row().Bytes)
		}
		switch i := (issuer{c.Mount(), c.Issuer()}); {
		case c.IsIssuer():
			h.issuers[id], h.identities[i] = append(h.issuers[id], i), id
		case id != "":
			h.signedCAs[i] = append(h.signedCAs[i], id)
		default:
			h.leaves[i]++
		}
	}
	return h
}

func (h *hierarchy) below(queue []issuer) *Dependents {
	seen, counts := map[issuer]bool{}, map[string]int{}
	for ; len(queue) > 0; queue = queue[1:] {
		i := queue[0]
		if seen[i] {
			continue
		}
		seen[i] = true
		counts[i.mount] += h.leaves[i]
		for _, id := range h.signedCAs[i] {
			if id != h.identities[i] { // a root does not depend on itself
				counts[i.mount]++
				queue = append(queue, h.issuers[id]...)
			}
		}
	}
	return h.describe(counts)
}

func (h *hierarchy) describe(counts map[string]int) *Dependents {
	d := &Dependents{Summary: "No mount issues with it, so Grove cannot tell which certificates depend on it."}
	var parts []string
	for _, mt := range h.mounts {
		if n, depends := counts[mt.UUID]; depends {
			d.Certificates += n
			parts = append(parts, fmt.Sprintf("%d in the mount %s", n, request.QuoteName(mt.Path)))
		}
	}
	if len(parts) > 0 {
		d.Summary = "Valid stored certificates that depend on it: " + request.ListNames(parts) + "."
	}
	return d
}
