// Package top implements `grove top`, a live view of a cluster's nodes, rates, queues and events.
// It only reads. Once it runs, it shows failed requests on the screen and keeps trying.
package top

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/gdamore/tcell/v2"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
)

const (
	minInterval   = 100 * time.Millisecond
	screenEvents  = 100
	printedEvents = 10
)

// Config holds the flags of the command.
type Config struct {
	Interval time.Duration // between two samples; required
	Filter   string        // selects the events; "": all
}

// Validate checks the configuration.
func (cfg Config) Validate() error {
	if cfg.Interval < minInterval {
		return fmt.Errorf("-interval=%s: at least %s", cfg.Interval, minInterval)
	}
	return nil
}

// connect reads the first sample. It fails for a wrong address, token or filter.
func connect(ctx context.Context, c *client.Client, cfg Config) (*dashboard, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	d := newDashboard()
	d.add(readSample(ctx, c, cfg.Filter, screenEvents))
	if api, ok := errors.AsType[*client.APIError](d.last.recent.err); ok && api.Status == http.StatusBadRequest {
		return nil, d.last.recent.err
	}
	return d, d.last.stats.err
}

// PrintOnce prints the figures of one interval.
func PrintOnce(ctx context.Context, c *client.Client, cfg Config, p *output.Printer) error {
	d, err := connect(ctx, c, cfg)
	if err != nil {
		return err
	}
	select {
	case <-time.After(cfg.Interval):
	case <-ctx.Done():
		return ctx.Err()
	}
	s := readSample(ctx, c, cfg.Filter, printedEvents)
	d.add(s)
	failure := cmp.Or(s.stats.err, s.health.err, s.recent.err)
	if p.ForHumans() {
		return cmp.Or(p.Lines(d.lines(0)...), failure)
	}
	rates := map[string]any{}
	for name, history := range d.rates {
		rates[name] = history[0]
	}
	all := map[string]any{
		"stats": s.stats.fields, "rates": rates, "nodes": s.health.fields["servers"],
		"events": s.recent.fields["events"],
	}
	return cmp.Or(p.Object(all, nil), failure)
}

// Run fills the terminal until the user quits or ctx ends.
func Run(ctx context.Context, c *client.Client, cfg Config) error {
	first, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	d, err := connect(first, c, cfg)
	if err != nil {
		return err
	}
	screen, err := tcell.NewScreen()
	if err == nil {
		err = screen.Init()
	}
	if err != nil {
		return fmt.Errorf("cannot control the terminal (check TERM, or use -format=json): %w", err)
	}
	defer screen.Fini()
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	samples, input := make(chan sample), make(chan tcell.Event)
	wg.Go(func() { sendSamples(ctx, c, cfg, samples) })
	wg.Go(func() { screen.ChannelEvents(input, ctx.Done()) })
	d.interact(screen, samples, input)
	return nil
}

func sendSamples(ctx context.Context, c *client.Client, cfg Config, to chan<- sample) {
	for tick := time.Tick(cfg.Interval); ; {
		select {
		case <-tick:
		case <-ctx.Done():
			return
		}
		limited, cancel := context.WithTimeout(ctx, requestTimeout)
		s := readSample(limited, c, cfg.Filter, screenEvents)
		cancel()
		select {
		case to <- s:
		case <-ctx.Done():
		}
	}
}

// interact redraws the screen until the user quits or input is closed.
func (d *dashboard) interact(screen tcell.Screen, samples <-chan sample, input <-chan tcell.Event) {
	for paused := false; ; {
		d.draw(screen, paused)
		select {
		case s := <-samples:
			if !paused {
				d.add(s)
			}
		case e := <-input:
			switch e := e.(type) {
			case nil, *tcell.EventError:
				return
			case *tcell.EventResize:
				screen.Sync()
			case *tcell.EventKey:
				if e.Rune() == 'q' || e.Key() == tcell.KeyCtrlC || e.Key() == tcell.KeyEscape {
					return
				}
				if e.Rune() == ' ' {
					paused = !paused
				}
			}
		}
	}
}

func (d *dashboard) draw(screen tcell.Screen, paused bool) {
	plain := tcell.StyleDefault
	styles := map[output.Style]tcell.Style{
		output.Bold: plain.Bold(true), output.Red: plain.Foreground(tcell.ColorMaroon),
		output.Green: plain.Foreground(tcell.ColorGreen), output.Yellow: plain.Foreground(tcell.ColorOlive),
	}
	screen.Clear()
	width, height := screen.Size()
	for y, l := range d.lines(width) {
		if y < height-1 {
			screen.PutStrStyled(0, y, output.SingleLine(l.Text), styles[l.Style])
		}
	}
	help := " q: quit   space: pause"
	if paused {
		help = " q: quit   space: continue   PAUSED"
	}
	screen.PutStrStyled(0, height-1, fmt.Sprintf("%-*s", width, help), plain.Reverse(true))
	screen.Show()
}
