package searchapi_test

import "github.com/tokengrove/grove/httpapi/apitest"

type obj = apitest.Obj
type arr = apitest.Arr

const rootID = apitest.RootID
