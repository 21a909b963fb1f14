package derived

// The reasons for which Capture leaves something out.
const (
	elsewhere = "it leads to a part of the machine that is compared at another place, or that is a row"
	bySlot    = "slots differ between machines, so fsm.FrozenCovers or a method CheckIndexes verifies it"
	layout    = "its form depends on the order of the commands"
	transient = "it is a cache, a counter for monitoring, or work in progress, and decides no result"
)

// exemptions has the types and the fields that Capture leaves out, each with its reason.
var exemptions = map[string]string{
	"core.Machine":                   elsewhere,
	"core.Metadata":                  elsewhere,
	"core.Accounting.reporters":      elsewhere,
	"quotacount.Counts.leases":       elsewhere,
	"quotacount.Counts.certificates": elsewhere,
	"lease.Table.watcher":            elsewhere,
	"certificate.Table.watcher":      elsewhere,
	"lease.usage.ledger":             elsewhere,
	"certificate.Table.ledger":       elsewhere,
	"idempotency.Table.ledger":       elsewhere,
	"identity.namespaceIndex.ledger": elsewhere,

	"forest.Forest":               bySlot,
	"forest.TokenSet":             bySlot,
	"forest.Ref":                  bySlot,
	"budget.Table.slots":          bySlot,
	"budget.Table.pages":          bySlot,
	"budget.Table.owned":          bySlot,
	"identity.Store.records":      bySlot,
	"identity.Store.aliasOffsets": bySlot,
	"identity.Store.seed":         bySlot,
	"identity.index.shards":       bySlot,
	"identity.groupTable.members": bySlot,

	"paged.Map.index":                  layout,
	"imported.Set.root":                layout,
	"receipt.queue":                    layout,
	"idempotency.queue":                layout,
	"idempotency.Table.revocable":      layout,
	"lockout.team.ranks":               layout,
	"lockout.entry.place":              layout,
	"idempotency.callerRecords.places": layout,
	"lockout.Table.order":              layout,
	"lockout.Table.next":               layout,
	"lockout.Table.latest":             layout,
	"lockout.entry.key":                layout,
	"revokedpath.Table.entries":        layout,
	"revokedpath.Table.byPrefix":       layout,
	"revokedpath.Table.number":         layout,
	"change.Log.queue":                 layout,

	"core.MountTable.listingSums":   transient,
	"core.MountTable.Layouts":       transient,
	"core.MountTable.reverted":      transient,
	"core.TokenBudgets.spent":       transient,
	"core.Tokens.Charges":           transient,
	"core.Tokens.HolderRevocations": transient,
	"core.Tokens.Preselections":     transient,
	"identity.Store.scratch":        transient,
	"leases.LeaseQuotas.violations": transient,
	"quotacount.recount":            transient,
	"site.Maintenance.checkpoint":   transient,
	"site.Maintenance.majorityHash": transient,
}

// backlogs has the types whose indexes may still hold deleted rows, each with the list of that work. Capture
// leaves such a value out while its list is not empty.
var backlogs = map[string]string{"idempotency.Table": "revoked"}
