package talos

import (
	"maps"
	"regexp"
	"strings"

	"github.com/ichor-project/ichor/internal/cluster"
)

const seeDatastore = "see " + cluster.DatastoreGuide

// datastore finds what Talos accepts, and what takes objects of Kubernetes out of its etcd, or etcd out of its hands.
func (n *inspection) datastore() {
	if !n.onControlPlane() {
		return
	}
	if n.cfg.Cluster().Etcd().CA() == nil {
		n.flaw("deletes cluster.etcd, without which Talos starts neither etcd nor kube-apiserver; remove that deletion; %s", seeDatastore)
	}
	// Talos leaves these to a patch. With config-file, etcd ignores all flags.
	flags := asRead(n.etcdFlags())
	for _, name := range []string{"config-file", "force-new-cluster", "initial-cluster", "initial-cluster-state"} {
		if _, set := flags[name]; set {
			n.flaw("sets the flag %s of etcd, but Talos has to decide for each control plane whether it starts etcd or joins it; remove it", name)
		}
	}
	n.overrides(asRead(n.cfg.K8sAPIServerConfig().ExtraArgs())["etcd-servers-overrides"])
}

// etcdFlags returns the flags of etcd, with those that it reads from the environment of all services. It exits if it gets a
// flag in both ways.
func (n *inspection) etcdFlags() map[string][]string {
	out := map[string][]string{}
	maps.Copy(out, n.cfg.Cluster().Etcd().ExtraArgs())
	env := map[string]string{}
	maps.Copy(env, n.cfg.Machine().Env())
	if e := n.cfg.Environment(); e != nil {
		maps.Copy(env, e.Variables())
	}
	for variable, value := range env {
		if name, ok := strings.CutPrefix(variable, "ETCD_"); ok {
			out[strings.ToLower(name)] = []string{value}
		}
	}
	return out
}

// override is an element of kube-apiserver's flag etcd-servers-overrides (ParseEtcdServersOverrides of k8s.io/apiserver). The
// resource is matched narrowly, since messages repeat it, and the servers may have a password.
var override = regexp.MustCompile(`^([a-z0-9.-]*/[a-z0-9]+)#[^#;]+(?:;[^#;]+)*$`)

// overrides finds resources other than events that kube-apiserver would store in another etcd.
func (n *inspection) overrides(values []string) {
	for _, list := range values {
		if list == "" {
			continue
		}
		for element := range strings.SplitSeq(list, ",") {
			switch m := override.FindStringSubmatch(element); {
			case m == nil:
				n.flaw("the flag etcd-servers-overrides of kube-apiserver is not a list of GROUP/RESOURCE#URL;URL; write /events#URL, or remove it")
			case m[1] != "/events" && m[1] != "events.k8s.io/events":
				n.flaw("the flag etcd-servers-overrides stores %s outside the cluster's etcd, so backups would lack them; "+
					"only /events may be stored there; %s", m[1], seeDatastore)
			}
		}
	}
}
