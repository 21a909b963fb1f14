// Command traefik stands in for "traefik --configFile=FILE", because the real ForwardAuth package
// imports all of Traefik's providers and takes many minutes to compile. It serves the options that
// docs/gateways uses as Traefik 3.7 defines them, and refuses any other option. It does not clean
// paths and runs no health checks.
package main

import (
	"flag"
	"log"
	"net/http"
	"os"

	"go.yaml.in/yaml/v3"
)

type staticConfig struct {
	EntryPoints map[string]entryPoint `yaml:"entryPoints"`
	Providers   struct{ File struct{ Filename string } }
}

type entryPoint struct {
	Address string
	HTTP    struct {
		UnderscoreHeadersStrategy string `yaml:"underscoreHeadersStrategy"`
	}
	ForwardedHeaders struct {
		TrustedIPs             []string `yaml:"trustedIPs"`
		NotAppendXForwardedFor bool     `yaml:"notAppendXForwardedFor"`
	} `yaml:"forwardedHeaders"`
}

type routes struct {
	Routers map[string]struct {
		EntryPoints   []string `yaml:"entryPoints"`
		Rule, Service string
		Middlewares   []string
	}
	Middlewares map[string]middleware
	Services    map[string]struct {
		LoadBalancer struct {
			HealthCheck struct{ Path, Interval, Timeout string } `yaml:"healthCheck"`
			Servers     []struct{ URL string }
		} `yaml:"loadBalancer"`
	}
}

type middleware struct {
	ForwardAuth *forwardAuth `yaml:"forwardAuth"`
	Headers     struct {
		CustomRequestHeaders map[string]string `yaml:"customRequestHeaders"`
	}
	Retry struct{ Attempts int }
}

type forwardAuth struct {
	Address                  string
	TrustForwardHeader       bool   `yaml:"trustForwardHeader"`
	AuthResponseHeadersRegex string `yaml:"authResponseHeadersRegex"`
	MaxResponseBodySize      int64  `yaml:"maxResponseBodySize"`
}

func main() {
	file := flag.String("configFile", "", "the static configuration")
	flag.Parse()
	static := read[staticConfig](*file)
	dynamic := read[struct{ HTTP routes }](static.Providers.File.Filename)
	failed := make(chan error)
	for name, e := range static.EntryPoints {
		go func() { failed <- http.ListenAndServe(e.Address, e.handler(dynamic.HTTP.handler(name, &e))) }()
	}
	log.Fatal(<-failed)
}

func read[T any](file string) (config T) {
	f, err := os.Open(file)
	if err != nil {
		log.Fatal(err)
	}
	defer f.Close()
	d := yaml.NewDecoder(f)
	d.KnownFields(true)
	if err := d.Decode(&config); err != nil {
		log.Fatalf("%s: %v", file, err)
	}
	return config
}
