package transit

import (
	"crypto/rsa"
	_ "embed"
	"io"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/internal/cache"
)

// cacheSize is the number of values in each cache. An opened RSA key, the largest, takes about 10 kB.
const cacheSize = 4096

// backend implements engine.SecretsEngine for all transit mounts.
type backend struct {
	settings  cache.Entries[settings]
	versions  cache.Entries[version]
	scans     *lru.Cache[string, scanTime] // by the UUID of the mount
	newRSAKey func(random io.Reader, bits int) (*rsa.PrivateKey, error)
}

// New returns the engine.
func New() engine.SecretsEngine {
	return &backend{
		settings: cache.New[settings](cacheSize), versions: cache.New[version](cacheSize),
		scans: cache.NewLRU[string, scanTime](cacheSize), newRSAKey: rsa.GenerateKey,
	}
}

//go:embed reference.yaml
var reference string

// MountType implements engine.Typed.
func (*backend) MountType() engine.MountType {
	return engine.MountType{Name: "transit", ClusterVersion: 7, Reference: reference, Layout: layout, InNamespaces: true}
}

// Description implements engine.Described.
func (*backend) Description() string {
	return "Encrypts and signs data with keys that stay in Grove."
}

type ops = map[engine.Operation]engine.Handler

// Paths implements engine.SecretsEngine. The paths of frequent requests come first, because the
// router tries them in order.
func (b *backend) Paths() []engine.Path {
	computes := func(pattern string, fields engine.Fields, h engine.Handler) engine.Path {
		return engine.Path{Pattern: pattern, Fields: fields, Computes: true, LongTexts: dataFields, Ops: ops{engine.Write: h}}
	}
	writes := func(pattern string, fields engine.Fields, h engine.Handler) engine.Path {
		return engine.Path{Pattern: pattern, Fields: fields, Ops: ops{engine.Write: h}}
	}
	reads := func(pattern string, fields engine.Fields, h engine.Handler) engine.Path {
		return engine.Path{Pattern: pattern, Fields: fields, Ops: ops{engine.Read: h}}
	}
	encrypt := computes("encrypt/{name}", encryptFields, b.encrypt)
	encrypt.Exists = keyExists
	decrypt := computes("decrypt/{name}", decryptFields, b.withKey(b.decrypt))
	decrypt.StaleReads = true
	restore := computes("restore", restoreFields, b.restore) // its 500 must not come from a replica that lags
	restore.Indirect = nameInBackup
	return []engine.Path{
		encrypt,
		decrypt,
		computes("sign/{name}", signFields, b.withKey(b.sign)),
		computes("sign/{name}/{hash_algorithm}", signFields, b.withKey(b.sign)),
		computes("verify/{name}", verifyFields, b.withKey(b.verify)),
		computes("verify/{name}/{hash_algorithm}", verifyFields, b.withKey(b.verify)),
		computes("hmac/{name}", hmacFields, b.withKey(b.hmac)),
		computes("hmac/{name}/{algorithm}", hmacFields, b.withKey(b.hmac)),
		computes("rewrap/{name}", rewrapFields, b.withKey(b.rewrap)),
		computes("datakey/{type}/{name}", dataKeyFields, b.generateDataKey),

		{Pattern: "keys", Fields: engine.PageFields, Ops: ops{engine.List: listKeys}},
		{
			Pattern: "keys/{name}", Schema: keySchema,
			Ops: ops{engine.Read: b.readKey, engine.Write: b.createKey, engine.Delete: b.withKey(b.deleteKey)},
		},
		writes("keys/{name}/config", keyConfigFields, b.changeKey(configure)),
		writes("keys/{name}/rotate", nil, b.changeKey(b.rotate)),
		writes("keys/{name}/trim", trimFields, b.changeKey(trim)),
		{Pattern: "keys/{name}/soft-delete", Ops: ops{engine.Delete: b.setSoftDeleted(true)}},
		writes("keys/{name}/soft-delete-restore", nil, b.setSoftDeleted(false)),
		computes("keys/{name}/csr", csrFields, b.createCSR),
		writes("keys/{name}/set-certificate", chainFields, b.setChain),
		{Pattern: "config/keys", Schema: configSchema, Ops: ops{engine.Read: readConfig, engine.Write: writeConfig}},
		{
			Pattern: "cache-config", Fields: engine.Fields{"size": engine.Integer},
			Ops: ops{engine.Read: readCacheSize, engine.Write: writeCacheSize},
		},

		{Pattern: "wrapping_key", Computes: true, Ops: ops{engine.Read: b.readWrappingKey}},
		writes("keys/{name}/import", importFields, b.importKey),
		writes("keys/{name}/import_version", importVersionFields, b.withKey(b.importVersion)),
		reads("export/{type}/{name}", exportFields, b.export),
		reads("export/{type}/{name}/{version}", exportFields, b.export),
		reads("byok-export/{destination}/{name}", wrappedExportFields, b.withKey(b.exportWrapped)),
		reads("byok-export/{destination}/{name}/{version}", wrappedExportFields, b.withKey(b.exportWrapped)),
		reads("backup/{name}", nil, b.withKey(b.backUp)),
		restore,
		computes("restore/{name}", restoreFields, b.restore),

		computes("hash", engine.HashFields, engine.Hash),
		computes("hash/{algorithm}", engine.HashFields, engine.Hash),
		computes("random", engine.RandomFields, engine.Random),
		computes("random/{source}", engine.RandomFields, engine.Random),
		computes("random/{source}/{bytes}", engine.RandomFields, engine.Random),
	}
}
