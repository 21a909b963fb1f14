package wire

import (
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// Usage is the data of a response about the requests of a token.
type Usage struct {
	Accessor token.Accessor `json:"accessor"`
	Tracked  bool           `json:"tracked"`
	// Allowed and Refused count all requests since the creation of the token.
	Allowed     uint64     `json:"allowed"`
	Refused     uint64     `json:"refused"`
	Days        []UsageDay `json:"days"` // oldest first, without gaps, up to today
	LastRequest *time.Time `json:"last_request"`
	LastAddress string     `json:"last_address"` // of the client; "" if it is unknown
	LastVia     string     `json:"last_via"`     // of the gateway or service that asked for the client
}

// UsageDay counts the requests of one day in UTC.
type UsageDay struct {
	Date    string `json:"date"`
	Allowed uint64 `json:"allowed"`
	Refused uint64 `json:"refused"`
}
