package initcmd

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/preset"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/starter/cli"
)

// checkName refuses, before the first question, a name that is not valid or whose file exists.
func (s *setup) checkName() error {
	if err := runs.ValidName(s.name); err != nil {
		return err
	}
	if _, err := os.Lstat(s.file); err == nil {
		return specExists(s.file)
	}
	return nil
}

func specExists(file string) error {
	return fault.New(fault.Conflict, "write "+file, "the file exists; edit it, remove it, or choose another name")
}

// render returns the spec as commented YAML, without the fields that have their defaults.
func (s *setup) render() []byte {
	var b strings.Builder
	line := func(comment, format string, args ...any) {
		if fmt.Fprintf(&b, format, args...); comment != "" {
			b.WriteString(" # " + phrase.Printable(comment))
		}
		b.WriteByte('\n')
	}
	optional := func(key string, values []string) string {
		if len(values) == 0 {
			return ""
		}
		return ", " + key + ": " + yamlList(values)
	}
	size := func(flavor string) string {
		if s.pool != nil {
			return "takes the machines with this flavor in " + initPoolFile
		}
		f, _ := s.flavorIn(s.spec.Cloud.Zone, flavor)
		return flavorSize(f)
	}
	spec := s.spec
	line("", "# Create the cluster, or apply changes to this file, with: ichor apply -f %s", s.file)
	line("", "apiVersion: %s\nkind: %s\nmetadata: {name: %s}\nspec:", cluster.APIVersion, cluster.Kind, cli.YAMLScalar(s.name))
	line("", "  cloud: {provider: %s, %s}", spec.Cloud.Provider, s.cloudFields())
	if len(spec.Talos.Extensions) > 0 {
		line("", "  # With exactly these extensions, machines boot the image that Talos publishes. Other images are imported first.")
	}
	image := optional("extensions", spec.Talos.Extensions)
	if spec.Talos.Schematic != "" {
		line("", "  # The machines were booted with this schematic. It has their extensions, kernel arguments and overlay.")
		image = ", schematic: " + cli.YAMLScalar(spec.Talos.Schematic)
	}
	line("", "  talos: {version: %s%s}", cli.YAMLScalar(spec.Talos.Version), image)
	line("", "  kubernetes: {version: %s}", cli.YAMLScalar(spec.Kubernetes.Version))
	line("", "  # Who may reach the Talos and Kubernetes APIs of the nodes. This must include the machine of Ichor's worker.")
	n, world := spec.Network, ""
	if n.AllowWorld {
		world = ", allowWorld: true"
	}
	public := yamlField("publicNetwork", n.PublicNetwork) + yamlField("publicAddresses", n.PublicAddresses)
	line("", "  network: {adminCIDRs: %s%s%s%s%s}", yamlList(n.AdminCIDRs), world, yamlField("cidr", n.CIDR), public, optional("nameServers", n.NameServers))
	if endpoint := yamlField("vip", spec.Endpoint.VIP) + yamlField("address", spec.Endpoint.Address); endpoint != "" {
		line("of the Kubernetes API; it can never change", "  endpoint: {%s}", strings.TrimPrefix(endpoint, ", "))
	}
	renderDatastore(spec, line)
	line("", "  controlPlane:")
	replicas := "3 or 5 for high availability"
	if !spec.AddsControlPlanes() {
		replicas = "the datastore allows no more"
	}
	line(replicas, "    replicas: %d", spec.ControlPlane.Replicas)
	line(size(spec.ControlPlane.Flavor), "    flavor: %s", cli.YAMLScalar(spec.ControlPlane.Flavor))
	if zones := spec.ControlPlane.Zones; len(zones) > 0 {
		line("", "    zones: %s", yamlList(zones))
	}
	renderGroups(spec.NodeGroups, size, line)
	renderAddons(spec.Addons, spec.Cloud.Provider, line)
	return []byte(b.String())
}

func renderGroups(groups []cluster.NodeGroup, size func(flavor string) string, line func(comment, format string, args ...any)) {
	for i, nodes := range groups {
		if i == 0 {
			line("", "  nodeGroups:")
		}
		line("", "    - name: %s", nodes.Name)
		line(size(nodes.Flavor), "      flavor: %s", cli.YAMLScalar(nodes.Flavor))
		line("", "      min: %d", nodes.Min)
		line("the limit for ichor scale and the autoscaler", "      max: %d", nodes.Max)
	}
}

func renderAddons(addons []cluster.Addon, cloud string, line func(comment, format string, args ...any)) {
	if len(addons) == 0 {
		line("", "  # addons: [{preset: cert-manager}] # see: ichor addons list")
		return
	}
	line("", "  addons:")
	presets := preset.All()
	for _, a := range addons {
		p := presets[a.Preset]
		if needs := p.AllNeeds(cloud); len(needs) > 0 {
			line("", "    # Needs %s.", phrase.Printable(strings.Join(needs, "; ")))
		}
		line(p.Summary, "    - preset: %s", a.Preset)
	}
}

// cloudFields returns the fields of spec.cloud that follow the provider.
func (s *setup) cloudFields() string {
	c := s.spec.Cloud
	place := "zone: " + cli.YAMLScalar(c.Zone) + yamlField("region", c.Region)
	if s.pool != nil {
		return "pool: {file: " + cli.YAMLScalar(c.Pool.File) + "}"
	}
	if c.Credentials != s.cloud.Defaults.Credentials {
		place += yamlField("credentials", c.Credentials)
	}
	if c.ShareCredentials {
		place += ", shareCredentials: true"
	}
	return place
}

// yamlField is a further field of a mapping in braces, or nothing for an empty value.
func yamlField(key, value string) string {
	if value == "" {
		return ""
	}
	return ", " + key + ": " + cli.YAMLScalar(value)
}

func yamlList(values []string) string {
	out := make([]string, len(values))
	for i, v := range values {
		out[i] = cli.YAMLScalar(v)
	}
	return "[" + strings.Join(out, ", ") + "]"
}

// writeNewFile creates a file with all of its content or not at all, and never replaces one. Errors: Conflict if it exists.
func writeNewFile(name string, content []byte) error {
	id := rand.Text()
	temp := name + "." + id + ".tmp"
	create := func(name string) (*os.File, error) {
		return os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644) //nolint:gosec // a spec has no secrets
	}
	f, err := create(temp)
	if err == nil {
		defer func() { _ = os.Remove(temp) }() // gone after a rename
		_, err = f.Write(content)
		err = errors.Join(err, f.Sync(), f.Close())
	}
	if err == nil && os.Link(temp, name) != nil {
		// The name is taken, or the file system has no hard links. An empty file finds out which, and reserves the name.
		if f, err = create(name); err == nil {
			err = errors.Join(f.Close(), os.Rename(temp, name))
		}
	}
	if err == nil {
		// The other temporary files are those of killed runs, or of concurrent ones that can no longer get the name.
		others, _ := filepath.Glob(name + "." + strings.Repeat("[A-Z2-7]", len(id)) + ".tmp") // a cluster's name has no special characters
		for _, other := range others {
			_ = os.Remove(other) // the spec is written in any case
		}
	}
	if errors.Is(err, fs.ErrExist) {
		return specExists(name)
	}
	if p, ok := errors.AsType[*fs.PathError](err); ok {
		err = p.Err // without the name of the temporary file
	}
	return fault.Wrap(fault.Internal, "write "+name, err)
}
