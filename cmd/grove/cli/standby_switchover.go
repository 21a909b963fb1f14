package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/textfile"
	"github.com/tokengrove/grove/httpapi/wire"
)

// siteSwitchover holds the flags of `grove operator standby switchover`. The command line leads the switchover, because the
// sites have no connection to each other.
type siteSwitchover struct {
	tokenFile string
	yes       yesFlag
}

func newStandbySwitchover(env *process.Env) *cobra.Command {
	f := &siteSwitchover{}
	c := clientCommand(env, "switchover STANDBY_ADDRESS", "Check the standby, and hand over to it without losing a write",
		cobra.ExactArgs(1), f.run)
	c.Long = "Run this command against the primary, with a root token. It checks that the standby at the given address " +
		"follows this cluster and can be promoted, demotes the primary, and promotes the standby. Clients get a 503 in " +
		"between. If the command is interrupted, run it again. The settings for TLS apply to both sites. " +
		"Afterwards, `grove operator standby rejoin` makes this cluster the standby."
	c.Flags().StringVar(&f.tokenFile, "standby-token-file", "",
		"file with a root token of a standby that does not know yours; - asks for it")
	f.yes.register(c)
	return c
}

func (f *siteSwitchover) run(s *session, args []string) error {
	if s.client.PrintsOnly() {
		return errors.New("a switchover takes several requests: print those of `standby demote` and `standby promote`")
	}
	s.client = s.client.Preparatory()
	standby, err := f.connect(s, args[0])
	if err != nil {
		return err
	}
	if hasSwitchedOver(s, standby) {
		return s.printLine("The cluster at %s is already the primary, and nothing was changed. "+
			"`grove operator standby status` tells whether this site is ready as its standby.", args[0])
	}
	own, theirs, err := checkSwitchover(s, standby)
	if err != nil {
		return process.Exit(2, fmt.Errorf("nothing was changed: %w", err))
	}
	if f.yes.asks(s) {
		s.warn("The standby is ready. No write is lost, and clients get a 503 until they use %s.", args[0])
		s.warnOfLacks(&theirs)
		if err := s.mustConfirm("Stop serving at "+s.client.Addr+", and promote the standby?", "nothing was changed"); err != nil {
			return err
		}
		if own, _, err = checkSwitchover(s, standby); err != nil { // the answer may have taken long
			return process.Exit(2, fmt.Errorf("nothing was changed: %w", err))
		}
	}
	stop := s.awaitStandby // an earlier run has begun the demotion
	if own.Role == "primary" {
		stop = s.demote
	}
	if err := stop(); err != nil {
		return err
	}
	if err = awaitLastWrite(s, standby, own); err == nil {
		err = standby.promote(false)
	}
	if err != nil {
		return process.Exit(2, fmt.Errorf("%w\n\nNO SITE SERVES unless %s has the role primary. Repeat this command, "+
			"or call the switchover off with `grove operator standby promote` at %s", err, args[0], s.client.Addr))
	}
	s.warn("Point the clients to %s. Then run `grove operator standby rejoin` at %s.", args[0], s.client.Addr)
	return nil
}

// hasSwitchedOver reports whether the cluster of s already follows the target, and that one serves.
func hasSwitchedOver(s, target *session) bool {
	own, err := s.readArchiveStatus()
	if err != nil || !follows(own) {
		return false
	}
	theirs, err := target.readArchiveStatus()
	if err != nil { // a promotion ends the tokens of the standby
		theirs, err = s.atSite(target.client.Addr, s.client.Token).readArchiveStatus()
	}
	return err == nil && theirs.Role == "primary" && own.Primary != "" && theirs.ClusterID == own.Primary
}

// awaitLastWrite waits until the standby has read the demotion. A standby that reads a replica of the store passes
// checkSwitchover, and may still lack it. checked is the status of the primary at that check.
func awaitLastWrite(primary, standby *session, checked wire.ArchiveStatus) error {
	if err := standby.catchUp(); err != nil {
		return err
	}
	own, err := primary.readArchiveStatus()
	if err != nil {
		return err
	}
	// After the claim of an interrupted promotion, neither site shows the demotion as the end of the archive.
	claimed := follows(checked) && isReady(own) && !own.Demoted
	hasAll := func(st wire.ArchiveStatus) bool {
		return (st.Demoted || claimed) &&
			hasReached(st.Timeline, st.LastIndex, checked) && hasReached(st.Timeline, st.LastIndex, own)
	}
	theirs, err := standby.pollStatus(mendingTime, hasAll)
	if err == nil && !hasAll(theirs) {
		err = fmt.Errorf("the standby was not promoted, because it lacks the last writes: it reads %s, and this cluster "+
			"writes %s. Both need the same store, and not a replica of it", theirs.Location, own.Location)
	}
	return err
}

// catchUp sends a request that a standby admits like a promotion: it reads the archive to its end, and confirms the
// root token.
func (s *session) catchUp() error {
	if _, err := s.get("checking the standby", archivePath+"config"); !isNotFound(err) {
		return err
	}
	return nil
}

// connect returns a session with the standby.
func (f *siteSwitchover) connect(s *session, address string) (*session, error) {
	if u, err := url.Parse(address); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, fmt.Errorf("the address of the standby is %q: want https://host:port or http://host:port", address)
	}
	token, err := f.readToken(s)
	return s.atSite(address, token), err
}

// atSite returns a session with another cluster.
func (s *session) atSite(address, token string) *session {
	standby := *s
	standby.client = s.client.Preparatory()
	standby.client.Addr = address
	standby.client.SetToken(token)
	standby.allowReadBack()
	return &standby
}

func (f *siteSwitchover) readToken(s *session) (token string, err error) {
	if err := s.client.LoadToken(); err != nil {
		return "", err
	}
	switch {
	case !s.flags.Changed("standby-token-file"):
		return s.client.Token, nil
	case f.tokenFile == "-":
		if s.canConfirm() {
			fmt.Fprint(s.env.Stderr, "Root token of the standby (hidden): ")
		}
		token, err = s.readSecret()
	case f.tokenFile != "":
		token, err = textfile.Read(f.tokenFile)
	}
	if err == nil && len(strings.Fields(token)) != 1 {
		err = errors.New("-standby-token-file: want a file with one root token of the standby, or -")
	}
	return strings.TrimSpace(token), err
}

// checkSwitchover returns the status of both sites, and an error if the promotion of the standby is likely to fail.
func checkSwitchover(primary, standby *session) (own, theirs wire.ArchiveStatus, err error) {
	switch own, err = primary.readArchiveStatus(); {
	case err != nil:
		return own, theirs, err
	case !own.Enabled:
		return own, theirs, errors.New("this cluster has no archive: see `grove operator archive enable`")
	case own.ClusterID == "":
		return own, theirs, errors.New("this server is too old for a switchover: use `standby demote` and `standby promote`")
	case follows(own) && own.Primary != "" && own.Primary != own.ClusterID:
		return own, theirs, fmt.Errorf("the cluster at %s has the role %s: run the command against the primary",
			primary.client.Addr, own.Role)
	}
	address := standby.client.Addr
	if err := standby.catchUp(); err != nil {
		return own, theirs, fmt.Errorf("%w\n\nThe standby must run, and accept a root token. If it does not know yours, "+
			"give one of its own with -standby-token-file: `grove operator generate-root` there makes one", err)
	}
	theirs, err = standby.pollStatus(mendingTime, func(st wire.ArchiveStatus) bool { return isReady(st) || !follows(st) })
	switch {
	case err != nil:
	case !follows(theirs) || theirs.ClusterID == own.ClusterID:
		err = fmt.Errorf("the cluster at %s is not a standby of this one: its role is %s", address, theirs.Role)
	case !isReady(theirs):
		err = fmt.Errorf("the standby at %s is not ready: %s", address, cmp.Or(theirs.Error, "it is still reading the archive"))
	case theirs.Primary != own.ClusterID:
		err = fmt.Errorf("the standby at %s follows the cluster %s, and this is %s", address, theirs.Primary, own.ClusterID)
	case !hasReached(theirs.Timeline, theirs.LastIndex, own):
		err = fmt.Errorf("the standby at %s lacks archived writes: it reads %s, and this cluster writes %s",
			address, theirs.Location, own.Location)
	case own.Role == "primary": // after the demotion, a refusal would leave no site that serves
		err = checkSiteClocks(primary, standby)
	}
	return own, theirs, err
}

// maxSiteSkew is the default of max_clock_skew, within which the clocks of one cluster agree.
const maxSiteSkew = 10 * time.Second

// checkSiteClocks returns an error if the clocks of the sites differ. A promotion counts the difference as time
// that has passed. The primary is asked before and after the standby, so that slow answers do not count.
func checkSiteClocks(primary, standby *session) error {
	var times [3]time.Time
	for i, site := range []*session{primary, standby, primary} {
		var err error
		if times[i], err = site.readServerTime(); err != nil {
			return fmt.Errorf("reading the clock of %s: %w", site.client.Addr, err)
		}
	}
	direction, skew := "ahead of", times[1].Sub(times[2])
	if behind := times[0].Sub(times[1]); behind > skew {
		direction, skew = "behind", behind
	}
	if skew <= maxSiteSkew {
		return nil
	}
	return fmt.Errorf("the clocks of the standby at %s are %s %s those of this cluster, and may differ by %s at most, "+
		"or tokens end at the wrong time: correct the wrong ones", standby.client.Addr, skew, direction, maxSiteSkew)
}

// readServerTime returns the time of a majority of a cluster's clocks, in whole seconds.
func (s *session) readServerTime() (time.Time, error) {
	anyHealth := url.Values{"drsecondarycode": {"200"}, "haunhealthycode": {"200"}}
	a, err := s.client.Preparatory().Call(s.ctx, http.MethodGet, "sys/health", anyHealth, nil)
	if err != nil {
		return time.Time{}, err
	}
	number, _ := a.Fields["server_time_utc"].(json.Number)
	seconds, err := number.Int64()
	if err != nil {
		return time.Time{}, errors.New("sys/health has no server_time_utc")
	}
	return time.Unix(seconds, 0), nil
}

func newStandbyDemote(env *process.Env) *cobra.Command {
	var yes yesFlag
	c := clientCommand(env, "demote", "Stop serving, archive the last writes, and become a standby",
		cobra.NoArgs, func(s *session, _ []string) error {
			if !s.client.PrintsOnly() {
				s.warn("After a demotion, NO SITE SERVES until one is promoted. This command cannot tell whether a " +
					"standby is ready: `grove operator standby switchover` checks that first.")
			}
			if err := yes.confirm(s, "Stop serving at "+s.client.Addr+"?", "nothing was changed"); err != nil {
				return err
			}
			if err := s.demote(); err != nil {
				return err
			}
			return s.printLine("Success! The archive has every write. Promote the other site now.")
		})
	c.Long = "The first half of `grove operator standby switchover`, for an operator who cannot reach both sites. " +
		"No site serves until `grove operator standby promote`. " +
		"Keep this cluster running until then, so that it can confirm that no write is missing."
	yes.register(c)
	return c
}

// demote returns when the cluster of s is a standby.
func (s *session) demote() error {
	s.allowReadBack()
	if _, err := s.put("demoting the primary", standbyPath+"demote", nil); err != nil {
		return err
	}
	return s.awaitStandby()
}

// awaitStandby waits until a demoted cluster has shipped the rest of its log.
func (s *session) awaitStandby() error {
	st, err := s.pollStatus(30*time.Second, func(st wire.ArchiveStatus) bool { return st.Role != "demoting" })
	if err == nil && st.Role != "standby" {
		err = errors.New(strings.TrimRight("its role is "+st.Role+": "+st.Error, ":. "))
	}
	if err != nil {
		return process.Exit(2, fmt.Errorf("this cluster has stopped serving, but the archive may lack its last "+
			"writes: %w. Promote the other site when `grove operator archive status` shows the role standby here", err))
	}
	return nil
}
