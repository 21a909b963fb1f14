package operator

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
)

// findingTime is the time in which a finding appears or clears. A node tests its seal every 30 seconds.
const findingTime = 30*time.Second + serviceTime

var errNoAnswer = errors.New("it does not answer")

// anyMember returns a running member, for a request that may be repeated.
func (r *run) anyMember() *machine {
	running := r.running()
	return running[r.retries.IntN(len(running))]
}

// request repeats a request with the root token until a member accepts or refuses it. An election can interrupt it.
func (r *run) request(method, path string, body map[string]any) (response grovetest.Response) {
	r.await(serviceTime, fmt.Sprintf("a member accepts or refuses %s %s", method, path), func() error {
		response = r.anyMember().addr.call(serviceTime, method, path, r.root, body)
		if response.Status/100 != 2 && !isRefusal(response) {
			return errors.New(describe(response))
		}
		return nil
	})
	return response
}

// accepted repeats a request with the root token until it succeeds.
func (r *run) accepted(method, path string, body map[string]any) (response grovetest.Response) {
	r.await(serviceTime, fmt.Sprintf("%s %s succeeds", method, path), func() error {
		if response = r.anyMember().addr.call(serviceTime, method, path, r.root, body); response.Status/100 != 2 {
			return errors.New(describe(response))
		}
		return nil
	})
	return response
}

// mentioning returns the texts that match a pattern, in any letter case.
func mentioning(pattern string, texts []string) []string {
	matches := regexp.MustCompile("(?i)" + pattern).MatchString
	return slices.DeleteFunc(slices.Clone(texts), func(text string) bool { return !matches(text) })
}

// source is a place where an operator learns of a problem. read returns its present complaints.
type source struct {
	name string
	read func() ([]string, error)
}

// awaitComplaint waits until each source has a complaint that matches a pattern.
func (r *run) awaitComplaint(pattern string, sources ...source) {
	for _, s := range sources {
		r.await(findingTime, fmt.Sprintf("%s reports %q", s.name, pattern), func() error {
			all, err := s.read()
			if found := mentioning(pattern, all); len(found) > 0 {
				r.logf("%s: %s", s.name, found[0])
				return nil
			}
			return errors.Join(err, fmt.Errorf("it reports %q", all))
		})
	}
}

// awaitNoComplaint waits until each source answers without a complaint.
func (r *run) awaitNoComplaint(sources ...source) {
	for _, s := range sources {
		r.await(findingTime, s.name+" reports nothing", func() error {
			all, err := s.read()
			if len(all) > 0 {
				return fmt.Errorf("it reports %q", all)
			}
			return err
		})
	}
}

// diagnose has the findings about seals and backups, each with its nodes. It leaves out the finding that every node
// of a cluster without a seal has, and the reminder of a former seal, which lasts until the seal key is rotated.
func (r *run) diagnose() source {
	return source{"diagnose", func() (all []string, _ error) {
		var body struct {
			Data struct {
				Findings []struct {
					Check, Problem, Consequence string
					Nodes                       []string
				}
			}
		}
		if !r.read(r.anyMember(), "sys/grove/diagnose", &body) {
			return nil, errNoAnswer
		}
		for _, f := range body.Data.Findings {
			lasts := f.Problem == "The data directory has no seal." || strings.HasPrefix(f.Problem, "The seal has changed,")
			if (f.Check == "seal" || f.Check == "backups") && !lasts {
				all = append(all, fmt.Sprint(f.Nodes, " ", f.Problem, " ", f.Consequence))
			}
		}
		return all, nil
	}}
}

// seals is the answer to `grove operator seal-status`.
type seals struct {
	Warnings []string
	Data     struct{ Nodes []nodeSeal }
}

type nodeSeal struct {
	ID                       string `json:"node_id"`
	Stored, Failure, Pending string
}

func (r *run) readSeals() (status seals, err error) {
	if !r.read(r.anyMember(), "sys/grove/seal", &status) {
		err = errNoAnswer
	}
	return status, err
}

// sealStatus has the warnings of seal-status, and the nodes that answer and are not done.
func (r *run) sealStatus() source {
	return source{"seal-status", func() ([]string, error) {
		status, err := r.readSeals()
		all := status.Warnings
		for _, n := range status.Data.Nodes {
			if n.Failure+n.Pending != "" {
				all = append(all, n.ID+": "+n.Failure+n.Pending)
			}
		}
		return all, err
	}}
}

// scheduleStatus has the error in the status of the schedule.
func (r *run) scheduleStatus() source {
	return source{"the status of the schedule", func() ([]string, error) {
		response := r.anyMember().addr.call(requestTimeout, http.MethodGet, scheduleStatusPath, r.root, nil)
		if response.Status != http.StatusOK {
			return nil, errors.New(describe(response))
		}
		return mentioning(".", []string{response.Text("data", "last_snapshot_error")}), nil
	}}
}

// folderAlert has the metrics that fire the alert about a missing folder.
func (r *run) folderAlert() source {
	return source{"the alert", func() ([]string, error) {
		response := r.anyMember().addr.call(requestTimeout, http.MethodGet, "sys/metrics?format=prometheus", r.root, nil)
		if response.Status != http.StatusOK {
			return nil, errors.New(describe(response))
		}
		return mentioning(`^grove_backup_schedule_folder_missing\S* 1$`, strings.Split(response.Raw, "\n")), nil
	}}
}
