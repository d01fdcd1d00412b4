package standalone

import (
	"fmt"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// File is the file as it is written. The fields under "Other names" are those of another provider. They
// mean the same as fields of Ichor and cannot be combined with them.
type File struct {
	// Cluster is the name of the cluster: a DNS label of at most 30 characters.
	// It becomes part of the autoscaler's node group ids ("demo/worker"), of
	// workflow ids and of the names of new servers. It never changes.
	Cluster string `json:"cluster"`
	// Cloud is the name of a registered cloud; default "cloudscale".
	Cloud string `json:"cloud"`
	// Region selects one of the regions of the credentials, on OpenStack.
	Region string `json:"region"`
	// Zone is the default zone of the groups.
	Zone string `json:"zone"`
	// Credentials is a reference (env:, file:, kube:, store:) that the worker
	// resolves, never the credential itself.
	Credentials string `json:"credentials"`
	// Kubeconfig is a reference to a kubeconfig, "in-cluster" (the default: the
	// cluster in which the worker runs) or "none".
	Kubeconfig string  `json:"kubeconfig"`
	NodeGroups []Group `json:"nodeGroups"`
	// Prices are per hour, by flavor, in any currency; all flavors or none.
	Prices map[string]float64 `json:"prices"`

	// Other names. ClusterTag is the value of the tag "k8s-cluster" on all
	// servers; it is also the cluster's name if there is none.
	ClusterTag string `json:"clusterTag" text:"free"`
	// CloudscaleAPIToken must name an environment variable: ${NAME}.
	CloudscaleAPIToken string `json:"cloudscaleAPIToken" text:"verbatim"`
	// Listen and TLS are settings of the command here; they have no effect.
	Listen string `json:"listen"`
	TLS    *TLS   `json:"tls"`
}

// TLS is accepted and has no effect.
type TLS struct {
	CertFile string `json:"certFile" text:"free"`
	KeyFile  string `json:"keyFile" text:"free"`
	CAFile   string `json:"caFile" text:"free"`
}

// Group is a set of equal worker machines.
type Group struct {
	// Name is a DNS label of at most 20 characters.
	Name   string `json:"name"`
	Flavor string `json:"flavor"`
	// Min and Max bound the number of machines.
	Min *int `json:"min"`
	Max *int `json:"max"`
	// Image is the cloud's slug or id of an image.
	Image string `json:"image"`
	Zone  string `json:"zone"`
	// UserData is the user data of new servers: "@path", or a path alone, names a
	// file, relative to the folder of this one; anything else is the text itself.
	UserData string `json:"userData" text:"verbatim"`
	// Tag is the key of a tag whose value is the group's name, or "key=value".
	// Servers that carry it when the group starts for the first time become its
	// members; new servers carry it, too.
	Tag string `json:"tag" text:"free"`
	// Tags are further tags of new servers.
	Tags map[string]string `json:"tags" text:"free"`
	// Labels and Taints are what nodes of the group have by their user data; the
	// autoscaler is told of them before there is a node.
	Labels map[string]string `json:"labels"`
	Taints []cluster.Taint   `json:"taints"`
	// Resources are what the nodes offer beside those of their flavor, such as huge pages and devices.
	Resources map[string]string `json:"resources"`
	// DiskGiB is the root volume; default 50.
	DiskGiB *int `json:"diskGiB"`
	// Networks and Subnets are ids of private networks that servers get an
	// interface in.
	Networks []string `json:"networks"`
	Subnets  []string `json:"subnets"`
	// Params are settings that only some clouds have: on AWS securityGroup (comma-separated ids) and
	// instanceProfile (a name or an ARN).
	Params map[string]string `json:"params"`
	// AntiAffinity spreads machines over hosts; default true.
	AntiAffinity *bool                 `json:"antiAffinity"`
	Alternatives []cluster.Alternative `json:"alternatives"`
	Autoscaling  *cluster.Autoscaling  `json:"autoscaling"`

	// Other names.
	MinSize           *int     `json:"minSize"`
	MaxSize           *int     `json:"maxSize"`
	VolumeSizeGB      *int     `json:"volumeSizeGB"`
	NetworkUUID       string   `json:"networkUUID"`
	SubnetUUID        string   `json:"subnetUUID"`
	UsePublicNetwork  *bool    `json:"usePublicNetwork"`
	UsePrivateNetwork *bool    `json:"usePrivateNetwork"`
	ServerGroupUUID   string   `json:"serverGroupUUID"`
	SSHKeys           []string `json:"sshKeys"`
}

// Values of File.Kubeconfig that are not references.
const (
	// KubeconfigNone disables calls to Kubernetes: a machine that runs counts as joined, none is
	// replaced, and no Node object is deleted.
	KubeconfigNone = "none"
	// KubeconfigInCluster is the cluster in which the worker runs.
	KubeconfigInCluster = "in-cluster"
)

// Tags that kubeterm-sh/autoscaler-cloudscale finds its servers by.
const (
	otherGroupTag   = "k8s-autoscaler-group"
	otherClusterTag = "k8s-cluster"
)

// Decode reads a file, YAML or JSON, as cluster specs are read. Unknown fields, repeated keys and wrong
// types are problems. All are reported at once, with path and line and without values.
func Decode(data []byte) (File, input.Positions, error) {
	var f File
	pos, err := decode.Into(data, &f)
	return f, pos, err
}

// emptyNumbers finds number fields that are present but empty. Absent ones have defaults.
func (f File) emptyNumbers(pos input.Positions) input.Problems {
	var out input.Problems
	for i := range f.NodeGroups {
		for _, name := range []string{"min", "max", "minSize", "maxSize", "diskGiB", "volumeSizeGB"} {
			if at := fmt.Sprintf("nodeGroups[%d].%s", i, name); pos.Empty(at) {
				out = append(out, pos.Missing("3", at)...)
			}
		}
	}
	return out
}

// userDataFile is the file that userData names, relative to the folder of the file, or
// nothing when it is the text itself. A single word is no machine config, so it is a
// path without its @; "file:" is how the references of the same file name one.
func userDataFile(text string) (name string, ok bool) {
	word := input.Trim(text)
	if name, ok = strings.CutPrefix(word, "@"); ok {
		return name, true
	}
	if name, ok = strings.CutPrefix(word, "file:"); ok && !strings.ContainsAny(word, "\n") {
		return strings.TrimPrefix(name, "//"), true
	}
	const longest = 200 // what is longer is encoded text
	if word == "" || len(word) > longest || strings.ContainsAny(word, " \t\n") || strings.ContainsAny(word[:1], "#{[") {
		return "", false
	}
	return word, true
}
