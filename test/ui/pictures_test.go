package ui

import (
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"maps"
	"math"
	"net/url"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

var (
	picturesDir   = flag.String("pictures", "", "folder for the pictures of the manual")
	trafficLength = flag.Duration("traffic", 5*time.Minute, "length of the traffic in the charts, which show five minutes")
)

func TestPicturesOfTheManual(t *testing.T) {
	if *picturesDir == "" {
		t.Skip("scripts/screenshots runs this")
	}
	s := startCluster(t)
	top := s.createSampleForest()
	b := s.browse(s.Root)
	b.do(chromedp.EmulateViewport(1400, 806)) // wide enough for four generations
	b.open("/ui/trees/" + top)
	b.waitLive()
	b.savePicture("ui-forest.png")
	b.do(chromedp.EmulateViewport(1280, 806))
	b.open("/ui/tokens/revoke?filter=" + url.QueryEscape(`meta.team == "billing"`))
	b.savePicture("ui-dry-run.png")
	s.createSampleShop()
	b.open("/ui/api-keys")
	b.savePicture("ui-api-keys.png")
	b.open("/ui/")
	b.setTheme("dark")
	b.do(chromedp.EmulateViewport(1280, 940))
	s.sendSampleTraffic(*trafficLength)
	b.savePicture("ui-cluster.png")
}

func TestPictureOfTheConsentPage(t *testing.T) {
	if *picturesDir == "" {
		t.Skip("scripts/screenshots runs this")
	}
	const agent = "http://127.0.0.1:49152/callback"
	s := startServer(t)
	app, login := s.offerNotes("assistant", agent)
	b := s.browse(login)
	b.do(chromedp.EmulateViewport(720, 720))
	b.open(app.address("redirect_uri", agent, "scope", "notes-read"))
	b.savePicture("ui-consent.png")
}

// withToken returns the same cluster for requests with another token.
func (s *server) withToken(token string) *server { return &server{t: s.t, URL: s.URL, Root: token} }

// createSampleForest returns the accessor of a token with services and their jobs below it.
func (s *server) createSampleForest() string {
	teams := []string{"billing", "search", "checkout"}
	for _, name := range append(teams, "deploy") {
		s.api("PUT", "sys/policies/acl/"+name, obj{"policy": `path "auth/token/create*" { capabilities = ["update"] }`})
	}
	s.api("POST", "auth/token/roles/job", obj{})
	top := s.api("POST", "auth/token/create", obj{"display_name": "production", "policies": append(teams, "deploy")})
	for i, team := range teams {
		service := s.withToken(top.Text("auth", "client_token")).issueToken(obj{
			"display_name": team, "policies": []string{team, "deploy"}, "ttl": "96h", "meta": obj{"team": team},
		})
		for j, ttl := range []string{"20m", "8h", "72h"}[i%2:] {
			worker := s.withToken(service).issueToken(obj{"display_name": fmt.Sprint("worker-", j+1), "ttl": ttl})
			for k := range j {
				s.withToken(worker).api("POST", "auth/token/create/job", obj{"display_name": fmt.Sprint("job-", k+1), "policies": []string{team}, "ttl": "45m"})
			}
		}
	}
	return top.Text("auth", "accessor")
}

// sendSampleTraffic creates and uses short-lived tokens at a varying rate.
func (s *server) sendSampleTraffic(length time.Duration) {
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for start := time.Now(); time.Since(start) < length; <-tick.C {
		phase := time.Since(start).Seconds() / 5
		for range int(7 + 3*math.Sin(phase/4)) {
			job := s.withToken(s.issueToken(obj{"display_name": "job", "ttl": "8s", "num_uses": 9}))
			for range int(2.5 + math.Cos(phase/2)) {
				job.api("GET", "auth/token/lookup-self", nil)
			}
		}
	}
}

// savePicture saves the window with a palette, which makes the file much smaller.
func (b *browser) savePicture(name string) {
	shot, err := png.Decode(bytes.NewReader(runAction(b, chromedp.CaptureScreenshot())))
	if err != nil {
		b.t.Fatal(err)
	}
	small := image.NewPaletted(shot.Bounds(), frequentColors(shot))
	draw.Draw(small, small.Rect, shot, image.Point{}, draw.Src)
	var file bytes.Buffer
	if err := (&png.Encoder{CompressionLevel: png.BestCompression}).Encode(&file, small); err != nil {
		b.t.Fatal(err)
	}
	b.saveFile(filepath.Join(*picturesDir, name), file.Bytes())
}

func frequentColors(picture image.Image) color.Palette {
	counts := map[color.Color]int{}
	for y := range picture.Bounds().Dy() {
		for x := range picture.Bounds().Dx() {
			c := picture.At(x, y)
			if counts[c]++; c == picture.At(x-2, y) && c == picture.At(x, y-2) {
				counts[c] += 50 // a small area, such as the mark of a legend, matters more than the edges of letters
			}
		}
	}
	colors := slices.SortedFunc(maps.Keys(counts), func(a, b color.Color) int { return cmp.Compare(counts[b], counts[a]) })
	return colors[:min(256, len(colors))]
}
