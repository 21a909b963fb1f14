package cert

import "github.com/tokengrove/grove/engine"

// largeMountVersion is the cluster version from which all nodes write changeMarkKey, and read CRLs
// that have several parts.
const largeMountVersion = 10

func allowsLargeMount(rq *engine.Request) bool {
	return rq.SupportsVersion != nil && rq.SupportsVersion(largeMountVersion)
}

// changeMarkKey is written with every change of an entry or a CRL. Only its version matters.
const changeMarkKey = "changed"

func markChange(tx *engine.Tx) { tx.Put(changeMarkKey, []byte("1")) }

// dependOnTrust makes the transaction conflict with a change of any entry or CRL. The first match
// wins, so each of them can alter the result of a login.
func dependOnTrust(rq *engine.Request) {
	tx := rq.Storage
	if allowsLargeMount(rq) {
		tx.Find(changeMarkKey)
		tx.List(crlPrefix) // an undo brings a CRL back without the engine
		return
	}
	for _, prefix := range []string{"cert/", crlPrefix} {
		for _, name := range tx.List(prefix) {
			tx.Find(prefix + name)
		}
	}
}

// maxTrusted limits the total of entries and CRLs in a mount below largeMountVersion. A login then reads
// all of them, and a transaction has at most fsm.MaxTransactItems reads. The margin allows for concurrent
// creations that exceed maxTrusted.
const maxTrusted = 4000

// checkCapacity fails if the mount cannot hold another entry or CRL.
func checkCapacity(rq *engine.Request) error {
	if allowsLargeMount(rq) {
		return nil
	}
	if len(rq.Storage.Names("cert/", "", maxTrusted))+len(rq.Storage.Names(crlPrefix, "", maxTrusted)) >= maxTrusted {
		return engine.Invalid("a mount has at most %d entries and CRLs together until the cluster version is %d: "+
			"finish the upgrade, or use another mount", maxTrusted, largeMountVersion)
	}
	return nil
}
