package grpcprovider

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/settings"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/codec"
	"github.com/ichor-project/ichor/workflows/api"
)

// config has the provider's settings. Each is a flag and an environment variable (--tls-cert is
// ICHOR_TLS_CERT); the flag wins. Temporal's own settings come from its environment and profile
// file, as for the temporal CLI.
type config struct {
	Listen      string
	Cluster     string
	File        string
	TLSCert     string
	TLSKey      string
	TLSClientCA string
	ClientNames []string
	Insecure    bool
	Prices      string
	GPULabel    string
	Refresh     time.Duration
	StopDelay   time.Duration

	TaskQueue   string
	CodecKeys   []string
	CodecClear  codec.Clear
	Store       string
	StoreKey    string
	SecretEnv   []string
	SecretFiles []string
	Clouds      cloudSettings
	RequestRate float64

	MetricsListen string
	OTLPEndpoint  string
	LogFormat     string
	LogLevel      string
}

// defaultConfig listens everywhere, since mutual TLS is required there. 8086 is
// the port that the contract's own examples use.
func defaultConfig() config {
	return config{
		Listen: ":8086", GPULabel: cluster.GPULabel, Refresh: 30 * time.Second, TaskQueue: api.TaskQueue, CodecClear: codec.Accept,
		RequestRate:   2,
		MetricsListen: "127.0.0.1:9091", LogFormat: "text", LogLevel: "info",
	}
}

// parseConfig reads environment and flags and reports every problem at once.
func parseConfig(args []string, getenv func(string) string, out io.Writer) (config, error) {
	c := defaultConfig()
	s := settings.New("ichor-grpcprovider", getenv, out)
	// The CLI's ICHOR_CONFIG is another file, and both may run in one shell.
	s.Variables = map[string]string{"config": "ICHOR_PROVIDER_CONFIG"}
	c.define(s)
	c.Clouds = defineClouds(s, getenv)
	err := s.Parse(args)
	if errors.Is(err, flag.ErrHelp) || errors.Is(err, settings.ErrVersion) {
		return c, err
	}
	return c, errors.Join(append([]error{err}, c.validate()...)...)
}

func (c *config) define(s *settings.Set) {
	s.Text("listen", &c.Listen, "address to listen on for the autoscaler")
	s.Text("cluster", &c.Cluster, "cluster whose groups are served; empty for all")
	s.Text("config", &c.File, "file of node groups of a cluster that Ichor did not create")
	s.Text("tls-cert", &c.TLSCert, "certificate of the server, PEM; read again when it changes")
	s.Text("tls-key", &c.TLSKey, "key of the certificate, PEM")
	s.Text("tls-client-ca", &c.TLSClientCA, "CA certificates that client certificates are verified against, PEM")
	s.List("tls-client-names", &c.ClientNames, "accepted names in client certificates, comma-separated; empty for any")
	s.Bool("insecure", &c.Insecure, "disable TLS; allowed only on a loopback address")
	s.Text("prices", &c.Prices, "file with the price of each flavor, for --expander=price")
	s.Text("gpu-label", &c.GPULabel, "label of nodes with GPUs; its value is their type")
	s.Duration("refresh-every", &c.Refresh, "refresh interval for node groups while the autoscaler makes no calls")
	s.DurationOrOff("stop-delay", &c.StopDelay, "how long to keep serving after SIGTERM, so that Kubernetes can stop sending traffic")
	s.Text("task-queue", &c.TaskQueue, "task queue of the workflows that --config starts")
	s.List("codec-keys", &c.CodecKeys, "references to payload encryption keys, comma-separated; the first one encrypts; empty for none")
	s.Text("codec-clear", (*string)(&c.CodecClear), "what to do with unencrypted payloads: accept, or refuse if keys are set")
	s.Text("store", &c.Store, "URL of the encrypted store; with --config, and for store: references")
	s.Text("store-key", &c.StoreKey, "URL of the store's key (default: a key file beside a file store)")
	s.List("secret-env", &c.SecretEnv, "environment variables that references may name, comma-separated; empty for any")
	s.List("secret-files", &c.SecretFiles, "folders whose files references may name, comma-separated; empty for any, or for none when secret-env is set")
	s.Number("request-rate", &c.RequestRate, "requests per second to one cloud account")
	s.Text("metrics-listen", &c.MetricsListen, "address of /metrics, /healthz and /readyz; empty for none")
	s.Text("otlp-endpoint", &c.OTLPEndpoint, "where to send OpenTelemetry traces; empty for none")
	s.Text("log-format", &c.LogFormat, "text or json")
	s.Text("log-level", &c.LogLevel, "debug, info, warn or error")
}

func (c *config) validate() []error {
	var problems []error
	bad := func(format string, args ...any) { problems = append(problems, fmt.Errorf(format, args...)) }
	c.validateTLS(bad)
	if err := c.CodecClear.Check(); err != nil {
		problems = append(problems, err)
	}
	if c.MetricsListen != "" {
		if _, _, err := net.SplitHostPort(c.MetricsListen); err != nil {
			bad("metrics-listen: %q is not host:port", c.MetricsListen)
		}
	}
	if c.LogFormat != "text" && c.LogFormat != "json" {
		bad("log-format: %q is neither text nor json", c.LogFormat)
	}
	if !slices.Contains([]string{"debug", "info", "warn", "error"}, strings.ToLower(c.LogLevel)) {
		bad("log-level: %q is none of debug, info, warn and error", c.LogLevel)
	}
	if c.StoreKey != "" && c.Store == "" {
		bad("store-key: needs --store")
	}
	problems = append(problems, c.Clouds.Problems()...)
	return problems
}

// validateTLS demands mutual TLS, or an address that only this machine can reach.
func (c *config) validateTLS(bad func(format string, args ...any)) {
	host, _, err := net.SplitHostPort(c.Listen)
	if err != nil {
		bad("listen: %q is not host:port", c.Listen)
	}
	switch given := c.TLSCert != "" || c.TLSKey != "" || c.TLSClientCA != "" || len(c.ClientNames) > 0; {
	case c.Insecure && given:
		bad("insecure: cannot be combined with TLS files")
	case c.Insecure && err == nil && !loopback(host):
		bad("insecure: %s is not a loopback address; every host that reaches this port could delete machines", c.Listen)
	case !c.Insecure:
		for name, v := range map[string]string{"tls-cert": c.TLSCert, "tls-key": c.TLSKey, "tls-client-ca": c.TLSClientCA} {
			if v == "" {
				bad("%s: is required; or --insecure on a loopback address", name)
			}
		}
	}
}

// loopback reports whether a host can be reached from this machine only.
func loopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}
