package machineconfig

import (
	"fmt"
	"path"
	"reflect"
	"strings"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"

	"github.com/ichor-project/ichor/internal/model/program"
)

// changesKine names what a patch has changed of the datastore of a base config; empty for nothing, and for a base with etcd.
func changesKine(base, patched coreconfig.Provider) string {
	if len(kinePods(base)) == 0 {
		return ""
	}
	was, is := kinePartsOf(base), kinePartsOf(patched)
	for i := range was {
		if !reflect.DeepEqual(was[i].value, is[i].value) {
			return fmt.Sprintf("changes %s, without which the API server would not find its objects; remove that, and change spec.kine instead; %s",
				was[i].name, SeeDatastore)
		}
	}
	return ""
}

// kinePart is a part of a config on which the way to the database depends.
type kinePart struct {
	name  string
	value any
}

func kinePartsOf(cfg coreconfig.Provider) []kinePart {
	var flags map[string][]string
	var files, mounts []string
	if api := cfg.K8sAPIServerConfig(); api != nil {
		flags = program.AsRead(api.ExtraArgs())
		for _, v := range api.ExtraVolumes() {
			if mount := path.Join("/", v.MountPath()); mount == kineShared || strings.HasPrefix(mount, kineShared+"/kine") {
				mounts = append(mounts, mount)
			}
		}
	}
	if machine := cfg.Machine(); machine != nil {
		all, _ := machine.Files() // Talos' type never fails
		for _, f := range all {
			if name := path.Join("/", f.Path()); strings.HasPrefix(name, kineFolder) || strings.HasPrefix(name, kineShared+"/kine") {
				files = append(files, fmt.Sprint(name, f.Op(), f.Permissions(), f.Content()))
			}
		}
	}
	return []kinePart{
		{"the flag " + egressFlag + " of kube-apiserver", flags[egressFlag]},
		{"the flag etcd-servers-overrides of kube-apiserver", flags["etcd-servers-overrides"]},
		{"the flag etcd-prefix of kube-apiserver", flags["etcd-prefix"]}, // a database without /registry/namespaces counts as empty
		{"kube-apiserver's mount of " + kineShared, mounts},
		{"the static pod " + kinePod, fmt.Sprint(kinePods(cfg))},
		{"a file of " + kinePod, files},
		{"the CA of etcd", etcdCAOf(cfg)},
	}
}
