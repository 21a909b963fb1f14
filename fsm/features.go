package fsm

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/adoption"
	"github.com/tokengrove/grove/fsm/internal/feature/apikey"
	"github.com/tokengrove/grove/fsm/internal/feature/binding"
	"github.com/tokengrove/grove/fsm/internal/feature/customer"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/failedlogin"
	"github.com/tokengrove/grove/fsm/internal/feature/holder"
	"github.com/tokengrove/grove/fsm/internal/feature/hosting"
	"github.com/tokengrove/grove/fsm/internal/feature/incident"
	"github.com/tokengrove/grove/fsm/internal/feature/journal"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/loginmfa"
	"github.com/tokengrove/grove/fsm/internal/feature/members"
	"github.com/tokengrove/grove/fsm/internal/feature/notice"
	"github.com/tokengrove/grove/fsm/internal/feature/plugincatalog"
	"github.com/tokengrove/grove/fsm/internal/feature/ratequota"
	"github.com/tokengrove/grove/fsm/internal/feature/recovery"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/internal/feature/site"
	"github.com/tokengrove/grove/fsm/internal/feature/ticket"
	"github.com/tokengrove/grove/fsm/internal/feature/tokenusage"
	"github.com/tokengrove/grove/fsm/internal/feature/undo"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
)

// features lists all features, each after those that it imports. Their areas and hooks run in this
// order. The order can affect the state and the events, so add a new feature at the end.
var features = []core.Feature{
	members.Feature,
	site.Feature,
	adoption.Feature,
	tokenusage.Feature,
	apikey.Feature,
	kvstore.Feature,
	failedlogin.Feature,
	ratequota.Feature,
	loginmfa.Feature,
	wrapping.Feature,
	leases.Feature,
	search.Feature,
	ticket.Feature,
	notice.Feature,
	entity.Feature,
	customer.Feature,
	holder.Feature,
	journal.Feature,
	incident.Feature,
	recovery.Feature,
	undo.Feature,
	binding.Feature,
	plugincatalog.Feature,
	hosting.Feature,
}

var registry = core.NewRegistry(features...)
