package worker

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/settings"
	"github.com/ichor-project/ichor/internal/cloud/registry"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/codec"
	"github.com/ichor-project/ichor/worker/controller"
	"github.com/ichor-project/ichor/workflows/api"
)

// config has the settings of the worker. Each is a flag and an environment variable (--store is
// ICHOR_STORE); the flag wins. Temporal's settings come from its environment variables and profile
// file, as for the temporal CLI.
type config struct {
	TaskQueue     string
	Store         string
	StoreKey      string
	FactoryURL    string
	Clouds        registry.Settings
	MetricsListen string
	OTLPEndpoint  string
	LogFormat     string
	LogLevel      string
	CodecKeys     string
	CodecClear    codec.Clear
	SecretEnv     string
	SecretFiles   string
	RequestRate   float64
	Activities    int
	Sweep         wire.SweepSettings
	Backups       backup.BackupSettings
	SnapshotsKept int
	BackupStores  string
	Scratch       string
	EtcdPrograms  string
	Objects       controller.Settings
	Notify        notifySettings

	Timing        wire.Timing
	Settle        time.Duration
	AbsenceWindow time.Duration
	CreateTimeout time.Duration
	PostWindow    time.Duration
	CloudPoll     time.Duration
}

// defaultConfig returns the defaults, which suit real clouds.
func defaultConfig() config {
	return config{
		TaskQueue: api.TaskQueue, FactoryURL: "https://factory.talos.dev",
		MetricsListen: "127.0.0.1:9090", LogFormat: "text", LogLevel: "info", CodecClear: codec.Accept, RequestRate: 10, Activities: 200,
		Timing: wire.DefaultTiming(),
		// An orphan costs little in half an hour, and a machine that is being created must never
		// count as one.
		Sweep:   wire.SweepSettings{Mode: wire.SweepReport, Every: 30 * time.Minute, Age: 30 * time.Minute},
		Backups: backup.BackupSettings{Every: cluster.DefaultBackupInterval, Keep: cluster.DefaultBackupKeep},
		Notify:  notifySettings{MinDuration: 5 * time.Minute},
	}
}

// ofCloud describes the default of times that depend on the cloud.
const ofCloud = "depends on the cloud"

// parseConfig reads environment and flags and reports every problem at once.
func parseConfig(args []string, getenv func(string) string, out io.Writer) (config, error) {
	c := defaultConfig()
	s := settings.New("ichor-worker", getenv, out)
	c.define(s)
	c.Clouds = registry.DefineSettings(s, getenv, false)
	err := s.Parse(args)
	if errors.Is(err, flag.ErrHelp) || errors.Is(err, settings.ErrVersion) {
		return c, err
	}
	err = errors.Join(err, c.completeBackups(args, getenv))
	return c, errors.Join(append([]error{err}, c.validate()...)...)
}

func (c *config) define(s *settings.Set) {
	s.Text("task-queue", &c.TaskQueue, "Temporal task queue to poll")
	s.Text("store", &c.Store, "URL of the encrypted store (default: in the user's data folder)")
	s.Text("store-key", &c.StoreKey, "URL of the store's key (default: a key file beside a file store)")
	s.Text("factory-url", &c.FactoryURL, "Image Factory")
	s.Text("metrics-listen", &c.MetricsListen, "address of /metrics, /healthz and /readyz; empty for none")
	s.Text("otlp-endpoint", &c.OTLPEndpoint, "where to send OpenTelemetry traces; empty for none")
	s.Text("log-format", &c.LogFormat, "text or json")
	s.Text("log-level", &c.LogLevel, "debug, info, warn or error")
	s.Text("codec-keys", &c.CodecKeys, "references to payload encryption keys, comma-separated; the first one encrypts; empty for none")
	s.Text("codec-clear", (*string)(&c.CodecClear), "what to do with unencrypted payloads: accept, or refuse if keys are set")
	s.Text("secret-env", &c.SecretEnv, "environment variables that specs may refer to, comma-separated; empty for any")
	s.Text("secret-files", &c.SecretFiles, "folders whose files specs may refer to, comma-separated; empty for any, or for none when secret-env is set")
	s.Text("custom-resources", &c.Objects.Namespace, "Kubernetes namespace to watch for Cluster objects; empty for none")
	s.List("custom-resources-allow", &c.Objects.Allow,
		"secret references that Cluster objects may use, comma-separated; a trailing slash allows everything below it")
	s.List("custom-resources-allow-url", &c.Objects.AllowURLs, "URL prefixes from which Cluster objects may load documents, comma-separated")
	s.List("custom-resources-adopt", &c.Objects.Adopt, "existing clusters that Cluster objects may adopt, comma-separated")
	s.Number("request-rate", &c.RequestRate, "requests per second to one cloud account")
	s.Count("activities", &c.Activities, 1, "maximum number of concurrent activities")
	c.defineTiming(s)
	s.DurationOf("settle", &c.Settle, "how long a create request without an answer may still take effect", ofCloud)
	s.DurationOf("absence-window", &c.AbsenceWindow, "minimum time between the two reads that confirm that a resource does not exist", ofCloud)
	s.DurationOf("create-timeout", &c.CreateTimeout, "time limit of one create request", ofCloud)
	s.DurationOf("post-window", &c.PostWindow, "how late in an attempt the create request may be sent", ofCloud)
	s.Text("sweep", (*string)(&c.Sweep.Mode), "what to do with machines that belong to no group: off, report or delete")
	s.Duration("sweep-every", &c.Sweep.Every, "time between two sweeps of a cluster")
	s.Duration("sweep-age", &c.Sweep.Age, "how long a machine must have belonged to no group before it counts as an orphan")
	c.defineBackups(s)
	s.DurationOrOff(backupEvery, &c.Backups.Every, "time between two backups of a cluster's etcd, unless its spec sets one; off for none")
	c.Notify.define(s)
	s.DurationOf("cloud-poll", &c.CloudPoll, "time between two checks of a cloud resource", ofCloud)
}

func (c *config) defineTiming(s *settings.Set) {
	t := &c.Timing
	s.Duration("heartbeat", &t.Heartbeat, "time without a heartbeat after which an activity counts as lost")
	s.Duration("poll", &t.Poll, "time between two checks of a node")
	s.Duration("backoff", &t.Backoff, "initial back-off before a failed call is retried")
	s.Duration("running-deadline", &t.Running, "how long a machine may take to start")
	s.Duration("boot-deadline", &t.Boot, "how long Talos may take to answer on a new machine before the machine is restarted")
	s.Duration("joined-deadline", &t.Joined, "how long a running machine may take to become a ready node")
	s.Duration("image-deadline", &t.Image, "how long an image import may take")
	s.Duration("bootstrap-deadline", &t.Bootstrap, "how long etcd and the Kubernetes API may take")
	s.Duration("delete-deadline", &t.Delete, "how long the deletion of one resource may take")
	s.Duration("provision-deadline", &t.Provision, "how long a new machine of a growing group may take to become a ready node, including replacements")
	s.Count("replacements", &t.Replacements, 0, "how many times a machine that does not join is replaced within that time")
	s.Duration("group-backoff", &t.GroupBackoff, "initial back-off of a group that cannot create its machines")
	s.Duration("drain-deadline", &t.Drain, "how long one attempt to drain a node may take")
	s.DurationOrOff("reconcile-interval", &t.Reconcile, "time between two comparisons of a group with the cloud; off for never")
	s.Duration("node-interval", &t.Nodes, "time between two checks of the ready nodes of a group")
	s.Duration("repair-after", &t.Repair, "how long a node must be not ready before it is repaired, if its spec says auto")
	s.Count("group-history", &t.HistoryLimit, 0, "history events after which a group's workflow continues as new; 0 lets the server decide")
}

const (
	// maxReplacements limits the replacements of one machine: if ten do not join, the cause is not
	// the machine.
	maxReplacements = 10
	// leastCreateTimeout is the shortest default of the clouds, mostPostWindow the longest.
	leastCreateTimeout = time.Minute
	mostPostWindow     = 20 * time.Second
	// leastHistory is the least length of a group's history: its first workflow task alone has a
	// dozen events.
	leastHistory = 50
)

func (c *config) validate() []error {
	var problems []error
	if c.LogFormat != "text" && c.LogFormat != "json" {
		problems = append(problems, fmt.Errorf("log-format: %q is neither text nor json", c.LogFormat))
	}
	problems = append(problems, c.Clouds.Problems()...)
	if m := c.Sweep.Mode; m != wire.SweepOff && m != wire.SweepReport && m != wire.SweepDelete {
		problems = append(problems, fmt.Errorf("sweep: %q is none of off, report and delete", m))
	}
	if err := c.CodecClear.Check(); err != nil {
		problems = append(problems, err)
	}
	problems = append(problems, c.Notify.read()...)
	if c.MetricsListen != "" {
		if _, _, err := net.SplitHostPort(c.MetricsListen); err != nil {
			problems = append(problems, fmt.Errorf("metrics-listen: %q is not host:port", c.MetricsListen))
		}
	}
	if c.Timing.Replacements > maxReplacements {
		problems = append(problems, fmt.Errorf("replacements: %d is too many; the maximum is %d", c.Timing.Replacements, maxReplacements))
	} else if share := c.Timing.Provision / time.Duration(1+c.Timing.Replacements); share <= c.Timing.Poll {
		problems = append(problems, fmt.Errorf("provision-deadline %s, divided among %d machines, must leave each more than poll %s",
			c.Timing.Provision, 1+c.Timing.Replacements, c.Timing.Poll))
	}
	if h := c.Timing.HistoryLimit; h != 0 && h < leastHistory {
		problems = append(problems, fmt.Errorf("group-history: %d events are too few; the minimum is %d", h, leastHistory))
	}
	if post, bound := cmp.Or(c.PostWindow, mostPostWindow), cmp.Or(c.CreateTimeout, leastCreateTimeout); post >= bound {
		problems = append(problems, fmt.Errorf("post-window %s must be shorter than create-timeout %s", post, bound))
	}
	return problems
}
