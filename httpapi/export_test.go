package httpapi

// These names are for the tests in package httpapi_test.
const MaxConcurrentLists = maxConcurrentLists

var RouteTable = routeTable
