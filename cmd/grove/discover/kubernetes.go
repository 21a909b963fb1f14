package discover

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
)

func checkPods(args arguments) error {
	if _, err := strconv.ParseBool(cmp.Or(args["host_network"], "false")); err != nil {
		return fmt.Errorf("host_network is %q, and must be true or false", args["host_network"])
	}
	return nil
}

// findPods returns the running pods. Those that are not ready count too: after a restart of all
// nodes none is ready, and they must still find each other.
func findPods(ctx context.Context, s Services, args arguments) (hosts []string, err error) {
	pods, err := s.Kubernetes.ListPods(ctx, cmp.Or(args["namespace"], "default"), args["label_selector"],
		args["field_selector"])
	hostNetwork, _ := strconv.ParseBool(args["host_network"])
	for _, p := range pods {
		switch {
		case p.Status.Phase != "Running":
		case hostNetwork:
			hosts = append(hosts, p.Status.HostIP)
		default:
			hosts = append(hosts, p.Status.PodIP)
		}
	}
	return hosts, err
}
