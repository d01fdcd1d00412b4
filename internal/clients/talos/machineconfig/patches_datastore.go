package machineconfig

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/program"
)

// SeeDatastore ends a message about the datastore.
const SeeDatastore = "see " + cluster.DatastoreGuide

// datastore finds what Talos accepts, and what takes objects of Kubernetes out of its etcd, or etcd out of its hands.
func (n *inspection) datastore() {
	if !n.onControlPlane() {
		return
	}
	if n.cfg.Cluster().Etcd().CA() == nil {
		n.problemIfNew("deletes cluster.etcd, without which Talos starts neither etcd nor kube-apiserver; remove that deletion; %s", SeeDatastore)
	}
	// Talos leaves these to a patch. With config-file, etcd ignores all flags.
	flags := program.AsRead(n.etcdFlags())
	for _, name := range []string{"config-file", "force-new-cluster", "initial-cluster", "initial-cluster-state"} {
		if _, set := flags[name]; set {
			n.problemIfNew("sets the flag %s of etcd, but Talos has to decide for each control plane whether it starts etcd or joins it; remove it", name)
		}
	}
	n.overrides(program.AsRead(n.cfg.K8sAPIServerConfig().ExtraArgs())["etcd-servers-overrides"])
	if !n.req.Spec.RunsKine() { // changesKine guards the others
		n.detours()
	}
}

// detours finds what leads kube-apiserver's connections to etcd to another server. Other selections of an egress file, such as those
// of Konnectivity, are no concern.
func (n *inspection) detours() {
	const lost = "so backups of etcd would lack the objects; remove it, and create a cluster with datastore: kine for PostgreSQL; " + SeeDatastore
	if len(kinePods(n.cfg)) > 0 {
		n.problemIfNew("adds the static pod %s, which stores outside the cluster's etcd, %s", kinePod, lost)
	}
	flag := lastValues(program.AsRead(n.cfg.K8sAPIServerConfig().ExtraArgs()))[egressFlag]
	if flag == "" {
		return
	}
	if strings.HasPrefix(path.Join("/", flag), kineShared+"/") {
		n.problemIfNew("the flag %s of kube-apiserver names a file in %s, which a pod writes and which may lead away from etcd, %s",
			egressFlag, kineShared, lost)
	}
	files, _ := n.cfg.Machine().Files() // Talos' type never fails
	for _, f := range files {
		if divertsEtcd(f.Content()) {
			n.problemIfNew("machine.files: %s has an egress selection etcd that is not Direct, %s", f.Path(), lost)
		}
	}
}

// divertsEtcd reports whether a file is an EgressSelectorConfiguration with a proxy for etcd.
//
// Source: NewEgressSelector in pkg/server/egressselector of k8s.io/apiserver, which ignores the case of names.
func divertsEtcd(file string) bool {
	var config map[string]any
	if yaml.Unmarshal([]byte(file), &config) != nil {
		return false
	}
	selections, _ := config["egressSelections"].([]any)
	return slices.ContainsFunc(selections, func(s any) bool {
		name, _ := at(s, "name").(string)
		return strings.EqualFold(name, "etcd") && at(s, "connection", "proxyProtocol") != "Direct"
	})
}

// etcdFlags returns the flags of etcd, with those that it reads from the environment of all services. It exits if it gets a
// flag in both ways.
func (n *inspection) etcdFlags() map[string][]string {
	out := map[string][]string{}
	maps.Copy(out, n.cfg.Cluster().Etcd().ExtraArgs())
	for variable, value := range environment(n.cfg) {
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
				n.problemIfNew("the flag etcd-servers-overrides of kube-apiserver is not a list of GROUP/RESOURCE#URL;URL; write /events#URL, or remove it")
			case m[1] != "/events" && m[1] != "events.k8s.io/events":
				n.problemIfNew("the flag etcd-servers-overrides stores %s outside the cluster's etcd, so backups would lack them; "+
					"only /events may be stored there; %s", m[1], SeeDatastore)
			}
		}
	}
}

// MayBypassEtcd reports whether an egress selector may lead the storage connections of a config's API server away from Talos' etcd. Only a
// selector among the config's own files can show that it does not, such as one for Konnectivity.
func MayBypassEtcd(cfg coreconfig.Provider) bool {
	api := cfg.K8sAPIServerConfig()
	if api == nil || lastValues(program.AsRead(api.ExtraArgs()))[egressFlag] == "" {
		return false
	}
	files, _ := cfg.Machine().Files() // Talos' type never fails
	known := false
	for _, f := range files {
		if divertsEtcd(f.Content()) {
			return true
		}
		known = known || strings.Contains(f.Content(), "EgressSelectorConfiguration")
	}
	return !known
}
