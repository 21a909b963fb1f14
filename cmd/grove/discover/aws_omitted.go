//go:build !cloud

package discover

import (
	"context"
	"errors"
)

var errNoAWS = errors.New("this build of Grove has no client for AWS: use a released package or image, " +
	"or build with -tags cloud")

func checkInstances(arguments) error { return errNoAWS }

func findInstances(context.Context, Services, arguments) ([]string, error) { return nil, errNoAWS }
