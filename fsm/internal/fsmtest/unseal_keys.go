package fsmtest

import (
	"github.com/tokengrove/grove/fsm/internal/feature/members"
	"github.com/tokengrove/grove/fsm/internal/feature/site"
)

func SampleUnsealKeys(id byte, shares int) site.UnsealKeys {
	return site.UnsealKeys{Threshold: 2, Fingerprints: make([]site.ShareFingerprint, shares), Applicant: members.JoinHash{id}, MemberKey: []byte{id}}
}
