package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime/debug"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/grovetest"
)

// certificateSize holds the bytes of one certificate.
type certificateSize struct {
	encoded int     // in DER
	heap    float64 // in the state of a node
}

// fillCertificates adds certificates to a backup of the cluster and restores it, because a million
// requests would take minutes. They are copies of one that the cluster has issued, under other serials.
func fillCertificates(ctx context.Context, c *grovetest.Cluster, n int) (size certificateSize, err error) {
	r, err := post(ctx, c.Nodes[0], c.Root, pkiMount+"/issue/bench", map[string]string{"common_name": "bench.example.com"})
	if err != nil {
		return size, err
	}
	serial, err := engine.ParseSerial(r.Text("data", "serial_number"))
	if err != nil {
		return size, err
	}
	m, err := downloadState(ctx, c)
	if err != nil {
		return size, err
	}
	mount, _ := m.MountTable().Get(pkiMount + "/")
	model, ok := m.Certificates().Find(mount.UUID, string(serial), m.Now(0))
	if !ok {
		return size, fmt.Errorf("the backup lacks the certificate %s", serial)
	}
	root, _ := m.LookupAccessor(model.Accessor, m.Now(0))
	before := liveHeap()
	last, err := addCertificateCopies(m, root.Hash, model, n)
	if err != nil {
		return size, err
	}
	size = certificateSize{len(model.Bytes), float64(liveHeap()-before) / float64(n)}
	backup, err := backupOf(m)
	if err != nil {
		return size, err
	}
	debug.FreeOSMemory()
	return size, restoreLarge(ctx, c, backup, pkiMount+"/cert/"+fsm.SerialText(string(last)))
}

// addCertificateCopies lets caller store n copies of model, and returns the serial of the last one.
func addCertificateCopies(m *fsm.Machine, caller token.Hash, model fsm.Certificate, n int) (last []byte, err error) {
	const commandItems = 250
	random := rand.NewChaCha8([32]byte{})
	for done := 0; done < n; {
		add := fsm.ChangeCertificates{Path: model.Path, Step: fsm.Transact{
			Caller: fsm.Caller{Token: caller, Epoch: m.Epoch()}, Mount: pkiMount + "/", UUID: model.Mount,
		}}
		for ; done < n && len(add.Added) < commandItems; done++ {
			last = make([]byte, len(model.Serial))
			random.Read(last)             // never fails
			last[0] = last[0]&0x3f | 0x40 // the range of the engine, so that new serials fall between these
			model.Serial = last
			model.NotAfter++
			add.Added = append(add.Added, fsm.NewCertificate{Certificate: model.Description})
		}
		kind, body, err := fsm.EncodeCommand(&add)
		if err != nil {
			return nil, err
		}
		if err := applyAll(m, fsm.Group{Items: []fsm.Item{{Kind: kind, Body: body}}}); err != nil {
			return nil, err
		}
	}
	return last, nil
}
