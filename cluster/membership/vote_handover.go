package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
)

// maxHandoverWait is the longest time for which a promotion waits for a silent voter to return or
// to exceed last_contact_threshold.
const maxHandoverWait = 30 * time.Second

// errHandoverPending means that a promotion waits for a voter that has just become silent.
var errHandoverPending = errors.New("it votes when that voter returns, or takes its vote after last_contact_threshold")

// giveVote promotes a node that has caught up. If a voter is silent beyond last_contact_threshold,
// the node takes that voter's vote, so that replacing a machine does not enlarge the quorum. The
// silent node stays a member, and the autopilot promotes it when it returns. The caller holds
// changeMu.
func (svc *Service) giveVote(ctx context.Context, r *raft.Raft, id raft.ServerID) error {
	settings := svc.settings()
	silent, silence := svc.longestSilentVoter(ctx, r)
	switch wait := settings.LastContactThreshold - silence; {
	case silent == "" || wait > maxHandoverWait:
		return svc.promote(ctx, r, id)
	case wait >= 0:
		// The promotion waits, because an operator who sees the new voter may stop the next
		// machine, and the quorum must survive that.
		return fmt.Errorf("voter %s does not answer: %w", silent, errHandoverPending)
	}
	// The demotion never lowers the failure tolerance, and the autopilot completes a handover that
	// is interrupted after it. The demotion comes first if min_quorum allows that, and always with
	// an odd number of voters: the promotion would enlarge their quorum, which would then depend on
	// the new voter.
	voters := uint64(localraft.CountVoters(r))
	demoteFirst := voters%2 == 1 || voters > settings.MinQuorum
	return svc.replaceSilent(ctx, r, silent, id, demoteFirst)
}

// replaceSilent gives the vote of a silent voter to the node id. The caller holds changeMu.
func (svc *Service) replaceSilent(ctx context.Context, r *raft.Raft, silent, id raft.ServerID, demoteFirst bool) error {
	if err := svc.cfg.ConfirmLeadership(); err != nil { // all servers are silent to a partitioned leader
		return fmt.Errorf("no majority answers: %w", err)
	}
	if demoteFirst {
		if err := svc.demoteSilent(ctx, r, silent, id); err != nil {
			return err
		}
		return svc.promote(ctx, r, id)
	}
	if err := svc.promote(ctx, r, id); err != nil {
		return err
	}
	return svc.demoteSilent(ctx, r, silent, id)
}

// mayShedVoter reports whether the cluster can spare the vote of a silent node without passing it
// on. With an even number of voters, dropping the silent one shrinks the quorum by one, so the
// cluster survives one more failure.
func (svc *Service) mayShedVoter(voters int) bool {
	return voters > 3 && voters%2 == 0 && uint64(voters) > svc.settings().MinQuorum
}

// shedSilentVoter takes the vote of a node that is silent beyond last_contact_threshold. It probes
// the voters and checks the autopilot's decision again, because the autopilot's state can be
// seconds old.
func (svc *Service) shedSilentVoter(ctx context.Context, r *raft.Raft) error {
	svc.changeMu.Lock()
	defer svc.changeMu.Unlock()
	silent, silence := svc.longestSilentVoter(ctx, r)
	if silence <= svc.settings().LastContactThreshold || !svc.mayShedVoter(localraft.CountVoters(r)) {
		return nil
	}
	if err := svc.cfg.ConfirmLeadership(); err != nil { // all servers are silent to a partitioned leader
		return fmt.Errorf("no majority answers: %w", err)
	}
	svc.cfg.Logger.Warn("taking the vote of a silent node, because the number of voters is even: it stays a member, "+
		"and can vote again when it returns", "id", silent)
	return svc.takeVote(ctx, r, demotion, silent)
}

func (svc *Service) promote(ctx context.Context, r *raft.Raft, id raft.ServerID) error {
	svc.cfg.Logger.Info("promoting a node to voter: it has caught up", "id", id)
	return svc.changeVoters(ctx, r, promotion, id)
}

func (svc *Service) demoteSilent(ctx context.Context, r *raft.Raft, id, successor raft.ServerID) error {
	svc.cfg.Logger.Warn("giving the vote of a silent node to another node: it stays a member, "+
		"and can vote again when it returns", "id", id, "successor", successor)
	return svc.changeVoters(ctx, r, demotion, id)
}

// longestSilentVoter returns the voter that does not answer now and was seen least recently, and the
// time since then. The ID is empty if all voters answer.
func (svc *Service) longestSilentVoter(ctx context.Context, r *raft.Raft) (id raft.ServerID, silence time.Duration) {
	for p := range svc.probeAll(ctx, votersOf(r)) {
		if since := svc.timeSinceContact(string(p.id)); p.err != nil && since >= silence {
			id, silence = p.id, since
		}
	}
	return id, silence
}

// votersOf returns the voters of Raft's latest configuration.
func votersOf(r *raft.Raft) []raft.Server {
	servers := slices.Clone(r.GetConfiguration().Configuration().Servers)
	return slices.DeleteFunc(servers, func(s raft.Server) bool { return s.Suffrage != raft.Voter })
}
