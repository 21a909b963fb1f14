package migrationapi

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/adoption"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// The inventory has the names of the objects that grove migrate has found at an old server. It tells
// an object that was deleted there from one that was made in Grove.
//
// It lies in the storage of the token store, which every cluster has. A name may be too long for a
// key, so each entry is:
//
//	inventoryPrefix + hash of the name => source | "\n" | name
const inventoryPrefix = "migration-inventory/"

var inventoryFeature = request.Feature{Name: "the inventory of a migration", Since: fsm.MigrationVersion}

var inventoryFields = engine.Fields{"names": engine.Pairs, "fingerprints": engine.Pairs}

func hashOfName(name string) string {
	sum := sha256.Sum256([]byte(name))
	return hex.EncodeToString(sum[:16])
}

func inventoryKey(name string) string {
	if strings.HasPrefix(name, namespaceSourceFolder) {
		return namespaceSourcePrefix + hashOfName(name)
	}
	return inventoryPrefix + hashOfName(name)
}

func inventoryStorage(rq *request.Context) (mt mount.Mount, s storage.Store) {
	rq.Scope().View(func(v fsm.ScopeView) {
		mt, _ = v.MountTable().Get(request.TokenMount)
		s = v.MountTable().Storage(mt.UUID)
	})
	return mt, s
}

func inInventory(rq *request.Context, name string) bool {
	_, s := inventoryStorage(rq)
	return s.Find(inventoryKey(name)).Version != 0
}

type inventoryData struct {
	Sources      map[string][]string `json:"sources"`
	Fingerprints map[string]string   `json:"fingerprints"`
}

func readInventory(rq *request.Context) (*wire.Response, error) {
	_, s := inventoryStorage(rq)
	sources := map[string][]string{}
	s.Walk(inventoryPrefix, func(_ string, e storage.Entry) bool {
		source, name, _ := strings.Cut(string(e.Value), "\n")
		sources[source] = append(sources[source], name)
		return true
	})
	for _, names := range sources {
		slices.Sort(names)
	}
	fingerprints, err := readFingerprints(rq, s)
	if err != nil {
		return nil, err
	}
	return wire.System(&inventoryData{sources, fingerprints}), nil
}

func updateInventory(rq *request.Context) (*wire.Response, error) {
	writes, err := fingerprintWrites(rq)
	if err != nil {
		return nil, err
	}
	for name, source := range rq.Fields.Pairs("names") {
		switch {
		case strings.Contains(source, "\n"):
			return nil, apierror.BadRequest("names: want sources without a line break")
		case source == "":
			writes = append(writes, fsm.Write{Kind: fsm.WriteDelete, Key: inventoryKey(name)})
		default:
			value := []byte(source + "\n" + name)
			writes = append(writes, fsm.Write{Kind: fsm.WritePut, Key: inventoryKey(name), Value: value})
		}
	}
	if err := rememberRevocations(rq); err != nil {
		return nil, err
	}
	return nil, writeInventory(rq, writes...)
}

// rememberRevocations configures an adoption that is never active, unless there is one. From then on,
// package fsm remembers the revocations of tokens that the cluster lacks.
func rememberRevocations(rq *request.Context) error {
	state, now := readState(rq.Scope())
	if state.OwnBarred {
		return nil
	}
	config := fsm.AdoptionConfig{Address: fsm.NoAdoptionAddress}
	if _, err := rq.ProposeFirstStep(&fsm.ConfigureAdoption{Caller: rq.CommandCaller(), Config: config}); err != nil {
		return err
	}
	return barOwnTokens(rq, now)
}

// barOwnTokens bars the IDs that may have been chosen before the first copy. The old server may have a
// token with the same ID, whose adoption would make the ID work again after its revocation.
func barOwnTokens(rq *request.Context, now token.Instant) error {
	if err := rq.Node.Barrier(rq.Ctx); err != nil {
		return err
	}
	f, err := rq.Cluster().Freeze()
	if err != nil {
		return err
	}
	var hashes []token.Hash
	for _, accessor := range f.Accessors(now) {
		rec, alive := rq.Tokens().Find(fsm.Target{Accessor: accessor})
		if alive && strings.HasPrefix(rec.Path, request.TokenMount) && rec.Hint == "" {
			hashes = append(hashes, rec.Hash)
		}
	}
	for batch := range slices.Chunk(hashes, fsm.MaxAdoptionChanges) {
		if err := adoption.Propose(rq.Ctx, rq.Cluster(), &fsm.UpdateAdopted{Own: batch}); err != nil {
			return err
		}
	}
	return adoption.Propose(rq.Ctx, rq.Cluster(), &fsm.UpdateAdopted{OwnBarred: true})
}

func deleteInventory(rq *request.Context) (*wire.Response, error) {
	return nil, writeInventory(rq, fsm.Write{Kind: fsm.WriteDeletePrefix, Key: inventoryPrefix},
		fsm.Write{Kind: fsm.WriteDeletePrefix, Key: fingerprintPrefix})
}

func writeInventory(rq *request.Context, writes ...fsm.Write) error {
	mt, _ := inventoryStorage(rq)
	return rq.Commit(&fsm.Transact{Caller: rq.CommandCaller(), Mount: mt.Path, UUID: mt.UUID, Writes: writes})
}
