package cluster_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/cluster/archiver"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/harness"
	"github.com/tokengrove/grove/test/s3test"
)

// startInBucket returns a cluster of one node, which has enabled an archive in a bucket. serve gets each request.
func startInBucket(t *testing.T, serve func(store http.Handler, w http.ResponseWriter, r *http.Request)) *archivedCluster {
	t.Helper()
	store, err := s3test.NewMemory()
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { serve(store, w, r) }))
	t.Cleanup(server.Close)
	c := &archivedCluster{Cluster: startWith(t, harness.Options{Nodes: 1}), t: t}
	c.location = bucketAt(t, c.Leader(), server.URL)
	enableArchive(t, c.Leader(), c.location)
	return c
}

// bucketAt returns a location whose secret the cluster of a node can decrypt.
func bucketAt(t *testing.T, n *harness.Node, endpoint string) fsm.ArchiveLocation {
	t.Helper()
	target := &fsm.S3Target{
		Bucket: s3test.MemoryBucket, Region: "us-east-1", Endpoint: endpoint, AccessKeyID: s3test.AccessKeyID,
	}
	harness.Await(t, "the keyring", func() bool {
		var err error
		target.Secret, err = n.Keys().Seal([]byte(s3test.SecretKey), []byte(fsm.ArchiveSecretContext))
		return err == nil
	})
	return fsm.ArchiveLocation{S3: target}
}

// startStandbyOfBucket returns a standby that has a state of c.
func (c *archivedCluster) startStandbyOfBucket() *harness.Node {
	c.t.Helper()
	n, view := startWith(c.t, harness.Options{Nodes: 1}).Leader(), *c
	view.location = bucketAt(c.t, n, c.location.S3.Endpoint)
	initUnsealKeys(c.t, view.follow(n))
	harness.Await(c.t, "a state", func() bool { return n.LocalArchiveStatus().Last.Index != 0 })
	return n
}

// prepareClaim returns a function that claims the archive of a primary for a cluster that never writes to it. Its
// tenure begins an hour after the primary's.
func prepareClaim(t *testing.T, primary *harness.Node, cluster string) (claim func()) {
	t.Helper()
	var own fsm.ArchiveTenure
	primary.View(func(m *fsm.Machine) { own = m.Maintenance().Archive().Tenure })
	key, keyErr := primary.Keys().Open(own.ClaimKey, []byte(fsm.ArchiveClaimKeyContext))
	a, err := primary.OpenArchive(ctx, fsm.ArchiveAccess{})
	if err := errors.Join(keyErr, err); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(a.Close)
	return func() {
		successor := archive.Tenure{Cluster: cluster, Since: own.Since.Add(time.Hour), ClaimKey: seal.Key(key)}
		if err := archive.Claim(ctx, a.Store(), successor); err != nil {
			t.Error(err)
		}
	}
}

func TestAPrimaryFindsAClaimWhileItUploadsABase(t *testing.T) {
	t.Parallel()
	var uploading atomic.Bool
	n := startInBucket(t, func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/base/") {
			uploading.Store(true)
			<-t.Context().Done()
		}
		store.ServeHTTP(w, r)
	}).Leader()
	harness.Await(t, "the upload", func() bool { return uploading.Load() && n.CheckServing(ctx) == nil })
	prepareClaim(t, n, "other")()
	awaitRefusal(t, n, "was replaced")
}

func TestAPrimaryFindsAClaimThatNoObjectFollows(t *testing.T) {
	t.Parallel()
	for name, busy := range map[string]bool{"idle": false, "busy": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := startArchived(t, harness.Options{Nodes: 1}).Leader()
			prepareClaim(t, n, "other")()
			harness.Await(t, "a refusal", func() bool {
				if busy {
					apply(t, n, &fsm.Tick{})
				}
				return n.CheckServing(ctx) != nil
			})
			checkError(t, n.CheckServing(ctx), "was replaced")
		})
	}
}

func TestAnIdlePrimaryStoresALostClaimAgain(t *testing.T) {
	t.Parallel()
	c, _, _ := startSwitched(t)
	claim := c.lastObject("claim/*[0-9]")
	if err := os.Remove(claim); err != nil {
		t.Fatal(err)
	}
	harness.Await(t, "the claim", func() bool { _, err := os.Stat(claim); return err == nil })
}

func TestAPrimaryFindsAClaimWhileItsOtherRequestsHang(t *testing.T) {
	t.Parallel()
	var hangs, listingHangs atomic.Bool
	c := startInBucket(t, func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		// Only the second look at the claims gets an answer.
		isClaim := strings.Contains(r.URL.Path+r.URL.Query().Get("prefix"), "claim/")
		if hangs.Load() && (!isClaim || listingHangs.CompareAndSwap(false, true)) {
			<-t.Context().Done()
		}
		store.ServeHTTP(w, r)
	})
	c.flush()
	claim := prepareClaim(t, c.Leader(), "other")
	hangs.Store(true)
	harness.Await(t, "a look that hangs", listingHangs.Load)
	c.write()
	claim()
	awaitRefusal(t, c.Leader(), "was replaced")
}

func TestAReturningPrimaryWaitsUntilASuccessorHasRenewedItsClaim(t *testing.T) {
	t.Parallel()
	var onListing atomic.Pointer[func()]
	c := startInBucket(t, func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if f := onListing.Load(); f != nil && r.URL.Query().Has("prefix") {
			(*f)()
		}
		store.ServeHTTP(w, r)
	})
	n := c.Leader()
	changeArchive(t, n, func(c *fsm.ArchiveConfig) { c.HasStandby = true })
	c.flush()
	claim := sync.OnceFunc(prepareClaim(t, n, "other"))
	n.Kill()
	// The node finds the claim with each listing from two seconds after its first one.
	first := sync.OnceValue(time.Now)
	onListing.Store(new(func() {
		if time.Since(first()) >= 2*time.Second {
			claim()
		}
	}))
	restartAlone(t, n)
	harness.Await(t, "the replacement", func() bool {
		err := n.CheckServing(ctx)
		if err == nil {
			t.Fatal("the replaced primary serves")
		}
		return strings.Contains(err.Error(), "was replaced")
	})
}

func TestOfTwoForcedPromotionsTheEarlierOneIsRefused(t *testing.T) {
	t.Parallel()
	var onClaim atomic.Pointer[func()]
	c := startInBucket(t, func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/claim/") && !strings.HasSuffix(r.URL.Path, "-standby") {
			if f := onClaim.Swap(nil); f != nil {
				(*f)()
			}
		}
		store.ServeHTTP(w, r)
	})
	standby := c.startStandbyOfBucket()
	primary := c.Leader()
	claim := prepareClaim(t, primary, "other")
	primary.Kill() // it may not have stored its own claim yet
	onClaim.Store(&claim)
	report, err := standby.PromoteStandby(ctx, fsm.PromotionRequest{Force: true})
	if err == nil {
		t.Fatalf("the standby was promoted, with the warnings %q", report.Warnings)
	}
	checkError(t, err, "not promoted", "cluster other")
	checkError(t, standby.CheckServing(ctx), "standby")
}

func TestAForcedPromotionOutlastsAStoreThatHangs(t *testing.T) {
	t.Parallel()
	var hangs atomic.Bool
	c := startInBucket(t, func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if hangs.Load() {
			<-t.Context().Done()
		}
		store.ServeHTTP(w, r)
	})
	kept := create(c.Cluster, c.Leader(), 0)
	standby := c.startStandbyOfBucket()
	hangs.Store(true)
	p, err := standby.PromoteStandby(ctx, fsm.PromotionRequest{Force: true})
	if err != nil || !strings.Contains(strings.Join(p.Warnings, ""), "NOT STOPPED") || !hasToken(standby, kept) {
		t.Errorf("got %+v, %v, want the primary's token and a warning", p, err)
	}
}

func TestAClaimThatTheStoreRefusesIsReported(t *testing.T) {
	t.Parallel()
	var accepts atomic.Bool
	n := startInBucket(t, func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/claim/") && !accepts.Load() {
			w.WriteHeader(http.StatusForbidden)
		} else {
			store.ServeHTTP(w, r)
		}
	}).Leader()
	harness.Await(t, "the error", func() bool { return strings.Contains(n.LocalArchiveStatus().Error, "storing the timeline marker") })
	_, err := n.UnlockArchive(ctx, fsm.ArchiveAccess{})
	checkError(t, err, "a promotion must be able to write")
	accepts.Store(true)
	harness.Await(t, "its end", func() bool { return n.LocalArchiveStatus().Error == "" })
}

func TestAClusterLooksAtTheClaimsAfterAShortInterruption(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 2})
	leader, claim := c.Leader(), prepareClaim(t, c.Leader(), "other")
	c.Isolate(leader)
	harness.Await(t, "the interruption", func() bool { return leader.Status().StateAge > archiver.ShortInterruption })
	claim()
	c.Heal()
	harness.Await(t, "an answer", func() bool {
		err := leader.AdmitRequest(ctx)
		if err == nil {
			t.Fatal("the replaced cluster has admitted a request")
		}
		return strings.Contains(err.Error(), "was replaced")
	})
}

func TestAHandoverOutlastsAnErrorOfTheStore(t *testing.T) {
	t.Parallel()
	var refused atomic.Bool
	c := startInBucket(t, func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut && strings.HasSuffix(r.URL.Path, "-handover") && !refused.Swap(true) {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		store.ServeHTTP(w, r)
	})
	standby := c.startStandbyOfBucket()
	demote(t, c.Leader())
	if p, err := standby.PromoteStandby(ctx, fsm.PromotionRequest{}); err != nil || !p.Complete || !refused.Load() {
		t.Errorf("got %+v, %v, want a complete promotion after a refused handover", p, err)
	}
}

func TestARestoreInterruptsADrill(t *testing.T) {
	t.Parallel()
	var holdsNextBase atomic.Bool
	held := make(chan struct{})
	c := startInBucket(t, func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/base/") && holdsNextBase.Swap(false) {
			close(held)
			<-r.Context().Done()
			return
		}
		store.ServeHTTP(w, r)
	})
	c.flush() // the moment must follow the first base
	n, moment := c.Leader(), c.write()
	if err := n.VerifyArchive(ctx); err != nil { // afterwards no scrub reads the base
		t.Fatal(err)
	}
	holdsNextBase.Store(true)
	drill := make(chan error, 1)
	go func() {
		_, err := n.Drill(ctx, fsm.DrillRequest{})
		drill <- err
	}()
	<-held
	var ask fsm.ArchiveRestore
	ask.Point.Index = moment.index
	if _, err := n.RestoreMoment(ctx, ask); err != nil {
		t.Errorf("got %v, want the restore to go first", err)
	}
	checkError(t, <-drill, "interrupted")
}

func TestNoErrorOfTheStoreLetsAClusterFollowAnArchiveThatItHasLeft(t *testing.T) {
	t.Parallel()
	var listingsBeforeError atomic.Int32
	listingsBeforeError.Store(-1)
	c := startInBucket(t, func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("prefix") == "log/" && listingsBeforeError.Add(-1) == -1 {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		store.ServeHTTP(w, r)
	})
	n := c.Leader()
	harness.Await(t, "the first base", func() bool { return n.FlushArchive(ctx) == nil })
	changeArchive(t, n, func(c *fsm.ArchiveConfig) { *c = fsm.ArchiveConfig{Revision: c.Revision} })
	for passing := range int32(3) {
		listingsBeforeError.Store(passing)
		if _, err := n.UnlockArchive(ctx, fsm.ArchiveAccess{Location: c.location}); err == nil {
			t.Errorf("with an error after %d listings: got no refusal", passing)
		}
	}
}

func TestARestoreEndsWithItsCallerDuringTheReplay(t *testing.T) {
	t.Parallel()
	var holdsNextBase atomic.Bool
	held, abandoned := make(chan struct{}), make(chan struct{})
	c := startInBucket(t, func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/base/") && holdsNextBase.Swap(false) {
			close(held)
			<-r.Context().Done()
			close(abandoned)
			return
		}
		store.ServeHTTP(w, r)
	})
	c.flush() // the moment must follow the first base
	leader, follower := c.Leader(), c.Add("second", true)
	var ask fsm.ArchiveRestore
	ask.Point.Index = c.write().index
	later := create(c.Cluster, leader, 0)
	// Afterwards no scrub reads the base.
	harness.Await(t, "the follower to join", func() bool { return follower.VerifyArchive(ctx) == nil })
	holdsNextBase.Store(true)
	call, giveUp := context.WithCancel(ctx)
	go func() { <-held; giveUp() }()
	if _, err := follower.RestoreMoment(call, ask); call.Err() == nil {
		t.Fatalf("got %v before the replay had begun", err)
	}
	<-abandoned
	ask.DryRun = true
	harness.Await(t, "the end of the restore", func() bool { _, err := leader.RestoreMoment(ctx, ask); return err == nil })
	if !hasToken(leader, later) {
		t.Error("the cluster was restored after its caller had given up")
	}
}
