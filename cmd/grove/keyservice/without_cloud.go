//go:build !cloud

package keyservice

import "errors"

var errNoCloud = errors.New("this binary was built without the cloud providers: " +
	"install a package or the image, or build it with `go build -tags cloud ./cmd/grove`")

func prepareAWS(map[string]string) (connector, error)   { return nil, errNoCloud }
func prepareGCP(map[string]string) (connector, error)   { return nil, errNoCloud }
func prepareAzure(map[string]string) (connector, error) { return nil, errNoCloud }
