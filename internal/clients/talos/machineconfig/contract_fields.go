package machineconfig

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/blang/semver/v4"
	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/encoder"
	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/talosversion"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// fieldsSince114 are the fields, and after "=" the values, that Talos 1.14 has added to older documents. An older node refuses
// the whole config over one of them, too.
//
// Source: the difference of config/schemas/config.schema.json in machinery v1.13.5 and v1.14.1.
var fieldsSince114 = map[string][]string{
	"DHCPv4Config":         {"ignoreRoutes"},
	"ExistingVolumeConfig": {"scrub", "trim"},
	"RawVolumeConfig":      {"encryption.allowDiscards"},
	"ResolverConfig":       {"hostDNS", "nameservers.protocol", "nameservers.tlsServerName"},
	"SwapVolumeConfig":     {"encryption.allowDiscards"},
	"TimeSyncConfig":       {"ntp.useNTS"},
	"UserVolumeConfig":     {"encryption.allowDiscards", "filesystem.type=btrfs", "filesystem.xfs", "scrub", "trim"},
	"VolumeConfig":         {"encryption.allowDiscards", "filesystem", "mount.disableAccessTime", "scrub", "trim"},
}

// UnknownTo returns the documents and fields of a machine config, plain or compressed, that a version of Talos cannot read, sorted.
// A node that boots with such a config never serves the machine API. Errors: Invalid for a malformed version; Internal, without
// content, when the config cannot be read.
func UnknownTo(machineConfig secrets.Value, talosVersion string) ([]string, error) {
	talos, ok := cluster.ParseVersion(talosVersion)
	if !ok {
		return nil, fault.New(fault.Invalid, "check a machine config", "%q is not a version of Talos; write it as v1.14.0", talosVersion)
	}
	cfg, err := ReadConfig(machineConfig.Reveal())
	if err != nil {
		return nil, err
	}
	return unknownTo(cfg.Documents(), talos), nil
}

func unknownTo(docs []config.Document, talos semver.Version) []string {
	if talos.Pre = nil; talos.GE(semver.Version{Major: 1, Minor: 14}) {
		return nil
	}
	found := map[string]bool{}
	for _, doc := range docs {
		if !talosversion.KindKnown(doc.Kind(), talos) {
			found["document "+doc.Kind()] = true
		}
		for _, field := range newFieldsOf(doc) {
			found["field "+field+" of "+doc.Kind()] = true
		}
	}
	return slices.Sorted(maps.Keys(found))
}

// newFieldsOf returns those of fieldsSince114 that a node finds in the text of a document.
func newFieldsOf(doc config.Document) []string {
	fields := fieldsSince114[doc.Kind()]
	if len(fields) == 0 {
		return nil
	}
	var tree any
	if text, err := encoder.NewEncoder(doc, encoder.WithComments(encoder.CommentsDisabled)).Encode(); err != nil || yaml.Unmarshal(text, &tree) != nil {
		return nil // no node gets a document that cannot be encoded
	}
	return slices.DeleteFunc(slices.Clone(fields), func(field string) bool {
		path, value, _ := strings.Cut(field, "=")
		return !setsField(tree, strings.Split(path, "."), value)
	})
}

// setsField reports whether a YAML tree has a field, in any item of the lists on the way. An empty value stands for any.
func setsField(tree any, path []string, value string) bool {
	if len(path) == 0 {
		return value == "" || tree == value
	}
	switch tree := tree.(type) {
	case []any:
		return slices.ContainsFunc(tree, func(item any) bool { return setsField(item, path, value) })
	case map[string]any:
		below, ok := tree[path[0]]
		return ok && setsField(below, path[1:], value)
	}
	return false
}

// unknownField returns why a version of Talos could not read what patches have added to a base config, or nothing.
func unknownField(cfg, base coreconfig.Provider, talos semver.Version) string {
	if added := plan.Except(unknownTo(cfg.Documents(), talos), unknownTo(base.Documents(), talos)); len(added) > 0 {
		return fmt.Sprintf("%s needs Talos v1.14, the cluster runs v%s", added[0], talos)
	}
	return ""
}
