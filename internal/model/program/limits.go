package program

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

const servers = APIServer + " " + ControllerManager + " " + Scheduler

// choices are the flags that take one of a few words. Source of this table and the next: the Validate methods of the programs'
// options.
var choices = []struct{ programs, flags, words string }{
	{Etcd, "auto-compaction-mode", "periodic revision"},
	{Etcd, "tls-min-version tls-max-version", "TLS1.2 TLS1.3"},
	{servers + " " + Kubelet, "tls-min-version", "VersionTLS10 VersionTLS11 VersionTLS12 VersionTLS13"},
	{servers + " " + Kubelet + " " + Proxy, "logging-format", "text json"},
	{APIServer, "audit-log-mode audit-webhook-mode", "batch blocking blocking-strict"},
	{APIServer, "audit-log-format", "json legacy"},
	{APIServer, "storage-backend", "etcd3"},
	{ControllerManager + " " + Kubelet, "cloud-provider", "external"},
	{ControllerManager + " " + Scheduler, "leader-elect-resource-lock", "leases"},
}

// ranges are the flags whose numbers have limits. Time spans are in seconds.
var ranges = []struct {
	program, flags string
	least, most    float64
	text           string
}{
	{Etcd, "heartbeat-interval election-timeout", 1, 50000, "1 to 50000 milliseconds"},
	{APIServer, "goaway-chance", 0, 0.02, "0 to 0.02"},
	{APIServer, "service-account-max-token-expiration", 3600, 1 << 32, "1h or more"},
	{
		APIServer, `audit-log-maxage audit-log-maxbackup audit-log-maxsize livez-grace-period max-mutating-requests-inflight max-requests-inflight
			min-request-timeout request-timeout shutdown-delay-duration`, 0, math.Inf(1), "0 or more",
	},
}

// limits finds values that have the right type, and are refused all the same.
func (j *judge) limits() {
	for _, c := range choices {
		words := strings.Fields(c.words)
		for flag := range strings.FieldsSeq(c.flags) {
			if slices.Contains(strings.Fields(c.programs), j.Program) && j.value(flag) != "" && !slices.Contains(words, j.value(flag)) {
				j.exits(aFlag, flag, "whose value is not known", "write "+strings.Join(words, " or "))
			}
		}
	}
	for _, r := range ranges {
		for flag := range strings.FieldsSeq(r.flags) {
			unset := flag == "service-account-max-token-expiration" && j.amount(flag, 0) == 0
			if n := j.amount(flag, r.least); r.program == j.Program && !unset && (n < r.least || n > r.most) {
				j.exits(aFlag, flag, "whose value is out of range", "write "+r.text)
			}
		}
	}
	if j.Program != Etcd {
		j.versionFlags()
	}
	if format := j.value("logging-format"); j.value("vmodule") != "" && format == "json" {
		j.exits(aFlag, "vmodule", "which is refused for logs in JSON", "use the flag v instead, or set the flag logging-format to text")
	}
}

// firstEmulated is the oldest minor that Kubernetes can emulate, and mostEmulated how many minors it can go back.
const firstEmulated, mostEmulated = 31, 3

// versionFlags finds flags whose values are versions, which an upgrade makes invalid.
func (j *judge) versionFlags() {
	minor := minorOf(j.Version)
	if v, before := j.value("show-hidden-metrics-for-version"), fmt.Sprintf("1.%d", minor-1); v != "" && v != before {
		j.exits(aFlag, "show-hidden-metrics-for-version", "which has to be "+before+" in Kubernetes "+j.Version, "remove it, and add it after an upgrade")
	}
	oldest := max(firstEmulated, minor-mostEmulated)
	for _, v := range j.list("emulated-version") {
		if n := minorOf(strings.TrimPrefix(v, "kube=")); n < oldest || n > minor {
			j.exits(aFlag, "emulated-version", "which Kubernetes "+j.Version+" cannot emulate",
				fmt.Sprintf("write 1.%d to %s, or remove it", oldest, j.Version))
		}
	}
}
