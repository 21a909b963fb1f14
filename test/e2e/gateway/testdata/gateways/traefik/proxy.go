package main

import (
	"errors"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
)

func peer(r *http.Request) netip.Addr { return netip.MustParseAddrPort(r.RemoteAddr).Addr() }

func deleteHeaders(h http.Header, match func(name string) bool) {
	maps.DeleteFunc(h, func(name string, _ []string) bool { return match(name) })
}

func isForwarded(name string) bool {
	return strings.HasPrefix(name, "X-Forwarded-") || name == "X-Real-Ip"
}

func appendForwardedFor(h http.Header, r *http.Request) {
	h.Set("X-Forwarded-For", strings.Join(append(h.Values("X-Forwarded-For"), peer(r).String()), ", "))
}

// handler prepares the headers of a request before it is routed.
func (e *entryPoint) handler(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if e.HTTP.UnderscoreHeadersStrategy == "delete" {
			deleteHeaders(r.Header, func(name string) bool { return strings.Contains(name, "_") })
		}
		if !slices.ContainsFunc(e.ForwardedHeaders.TrustedIPs, func(p string) bool { return netip.MustParsePrefix(p).Contains(peer(r)) }) {
			deleteHeaders(r.Header, isForwarded)
		}
		listed := strings.Join(r.Header.Values("Connection"), ",")
		r.Header.Del("Connection")
		for name := range strings.SplitSeq(listed, ",") {
			if name = http.CanonicalHeaderKey(strings.TrimSpace(name)); name == "Upgrade" {
				r.Header.Set("Connection", name)
			} else if !isForwarded(name) {
				r.Header.Del(name)
			}
		}
		next.ServeHTTP(w, r)
	}
}

var rulePattern = regexp.MustCompile("^(?:PathPrefix\\(`(.*)`\\)|HeaderRegexp\\(`(.*)`, `(.*)`\\))$")

func matches(rule string, r *http.Request) bool {
	parts := rulePattern.FindStringSubmatch(rule)
	switch {
	case parts == nil:
		log.Fatalf("unknown rule %s", rule)
	case parts[1] != "":
		return strings.HasPrefix(r.URL.Path, parts[1])
	}
	return slices.ContainsFunc(r.Header.Values(parts[2]), regexp.MustCompile(parts[3]).MatchString)
}

// handler serves a request by the matching router of an entry point that has the longest rule.
func (c *routes) handler(entryName string, e *entryPoint) http.HandlerFunc {
	var turn atomic.Uint32
	return func(w http.ResponseWriter, r *http.Request) {
		best := ""
		for name, router := range c.Routers {
			if slices.Contains(router.EntryPoints, entryName) && matches(router.Rule, r) && len(router.Rule) > len(c.Routers[best].Rule) {
				best = name
			}
		}
		if best == "" {
			http.NotFound(w, r)
			return
		}
		attempts := 1
		for _, name := range c.Routers[best].Middlewares {
			m, ok := c.Middlewares[name]
			if !ok {
				log.Fatalf("unknown middleware %s", name)
			}
			if !m.apply(w, r) {
				return
			}
			attempts = max(attempts, m.Retry.Attempts)
		}
		servers, first := c.Services[c.Routers[best].Service].LoadBalancer.Servers, int(turn.Add(1))
		for i := range attempts {
			// Traefik repeats only a request that it has not sent.
			if err := e.proxy(w, r, servers[(first+i)%len(servers)].URL); err == nil {
				return
			} else if !errors.Is(err, syscall.ECONNREFUSED) {
				break
			}
		}
		w.WriteHeader(http.StatusBadGateway)
	}
}

func (e *entryPoint) proxy(w http.ResponseWriter, r *http.Request, server string) error {
	target, err := url.Parse(server)
	if err != nil {
		return err
	}
	p := httputil.ReverseProxy{
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL.Scheme, p.Out.URL.Host = target.Scheme, target.Host
			p.Out.URL.RawQuery = strings.ReplaceAll(r.URL.RawQuery, ";", "&")
			for _, name := range []string{"X-Forwarded-For", "X-Forwarded-Host"} {
				p.Out.Header[name] = r.Header[name]
			}
			if !e.ForwardedHeaders.NotAppendXForwardedFor {
				appendForwardedFor(p.Out.Header, r)
			}
		},
		ErrorHandler: func(_ http.ResponseWriter, _ *http.Request, failure error) { err = failure },
	}
	p.ServeHTTP(w, r)
	return err
}

// apply changes the request, or answers it and returns false.
func (m *middleware) apply(w http.ResponseWriter, r *http.Request) bool {
	for name, value := range m.Headers.CustomRequestHeaders {
		if r.Header.Del(name); value != "" {
			r.Header.Set(name, value)
		}
	}
	return m.ForwardAuth == nil || m.ForwardAuth.admit(w, r)
}

func (f *forwardAuth) admit(w http.ResponseWriter, r *http.Request) bool {
	question, err := http.NewRequestWithContext(r.Context(), http.MethodGet, f.Address, nil)
	if err != nil {
		log.Fatal(err)
	}
	h := r.Header.Clone()
	deleteHeaders(h, func(name string) bool {
		return name == "Connection" || name == "Upgrade" || !f.TrustForwardHeader && isForwarded(name)
	})
	appendForwardedFor(h, r)
	for name, value := range map[string]string{"X-Forwarded-Method": r.Method, "X-Forwarded-Host": r.Host, "X-Forwarded-Uri": r.URL.RequestURI()} {
		if h[name] == nil {
			h.Set(name, value)
		}
	}
	question.Header = h
	answer, err := http.DefaultTransport.RoundTrip(question)
	if err != nil {
		w.WriteHeader(http.StatusInternalServerError)
		return false
	}
	defer answer.Body.Close()
	if answer.StatusCode/100 != 2 {
		maps.Copy(w.Header(), answer.Header)
		w.WriteHeader(answer.StatusCode)
		io.Copy(w, io.LimitReader(answer.Body, f.MaxResponseBodySize))
		return false
	}
	if f.AuthResponseHeadersRegex != "" {
		isCopied := regexp.MustCompile(f.AuthResponseHeadersRegex).MatchString
		deleteHeaders(r.Header, isCopied)
		deleteHeaders(answer.Header, func(name string) bool { return !isCopied(name) })
		maps.Copy(r.Header, answer.Header)
	}
	return true
}
