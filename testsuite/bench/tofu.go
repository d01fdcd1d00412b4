package main

import (
	"cmp"
	"context"
	"embed"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// tofuFiles are the configuration of the cluster for OpenTofu.
//
//go:embed peer
var tofuFiles embed.FS

// tofuParallel is how many operations a tuned OpenTofu runs at once. With the default of 10, machines wait for each other.
const tofuParallel = "-parallelism=50"

// tofu makes the cluster with OpenTofu and the providers of cloudscale.ch and Talos.
type tofu struct {
	*system
	dir string
	env []string
	// options are those of commands that change the cloud.
	options []string
}

// startTofu writes the configuration of a folder of tofuFiles with its values, and returns the versions of OpenTofu and of the providers, too.
// By default OpenTofu is used as most people do. If it is tuned, nothing but the cloud limits it.
func (s *system) startTofu(ctx context.Context, providers, folder string, tuned bool, variables object) (t tofu, versions string, err error) {
	base := filepath.Join(s.dir, "tofu")
	t = tofu{system: s, dir: filepath.Join(base, folder)}
	t.options = []string{"-auto-approve", "-input=false", "-no-color"}
	if tuned {
		t.options = append(t.options, tofuParallel)
	}
	t.env = []string{"TF_CLI_CONFIG_FILE=" + filepath.Join(base, "tofu.rc"), "TF_IN_AUTOMATION=1", "CHECKPOINT_DISABLE=1"}
	if err := os.CopyFS(base, tofuFiles); err != nil {
		return t, "", err
	}
	values, err := json.MarshalIndent(variables, "", "  ")
	if err != nil {
		return t, "", err
	}
	for file, text := range map[string]string{folder + "/terraform.tfvars.json": string(values), "tofu.rc": tofuConfig(providers)} {
		if err := os.WriteFile(filepath.Join(base, file), []byte(text), 0o600); err != nil {
			return t, "", err
		}
	}
	if providers == "" {
		if _, err := t.run(ctx, "init", "-input=false", "-no-color"); err != nil {
			return t, "", err
		}
	}
	out, err := t.run(ctx, "version", "-json")
	if err != nil {
		return t, "", err
	}
	files, err := filepath.Glob(filepath.Join(providers, providerPrefix+"*"))
	if err != nil {
		return t, "", err
	}
	versions, err = tofuVersions(out, files)
	return t, versions, err
}

// providerPrefix begins the names of released providers.
const providerPrefix = "terraform-provider-"

// tofuVersions reads the output of `tofu version -json`. It does not tell those of providers in a folder, which are in
// their names.
func tofuVersions(output string, files []string) (string, error) {
	var v struct {
		Version   string            `json:"terraform_version"`
		Providers map[string]string `json:"provider_selections"`
	}
	if err := json.Unmarshal([]byte(output), &v); err != nil {
		return "", fmt.Errorf("tofu version: %w", err)
	}
	found := map[string]string{}
	for source, version := range v.Providers {
		found[path.Base(source)] = version
	}
	if len(found) == 0 {
		for _, file := range files {
			name, version, _ := strings.Cut(strings.TrimPrefix(filepath.Base(file), providerPrefix), "_v")
			found[name] = version
		}
	}
	var providers []string
	for _, name := range slices.Sorted(maps.Keys(found)) {
		providers = append(providers, name+" "+cmp.Or(found[name], "of unknown version"))
	}
	return fmt.Sprintf("OpenTofu %s (providers: %s)", v.Version, cmp.Or(strings.Join(providers, ", "), "unknown")), nil
}

// tofuConfig is the configuration file of the command line. Providers in a folder are used as they are.
func tofuConfig(providers string) string {
	if providers == "" {
		return ""
	}
	return fmt.Sprintf(`provider_installation {
  dev_overrides {
    "cloudscale-ch/cloudscale"               = %[1]q
    "siderolabs/talos"                       = %[1]q
    "terraform-provider-openstack/openstack" = %[1]q
  }
  direct {}
}
`, providers)
}

// tofuVariables are the values of a spec under the names that the configuration has for them.
func tofuVariables(c cluster.Cluster, factory string, wait bool) map[string]any {
	spec, group := c.Spec, c.Spec.NodeGroups[0]
	return map[string]any{
		"name": c.Metadata.Name, "zone": spec.Cloud.Zone, "factory": strings.TrimSuffix(factory, "/"),
		"token": stack.Token, "cloud_controller": spec.Manifests[0].File,
		"talos": spec.Talos.Version, "extensions": spec.Talos.Extensions, "kubernetes": spec.Kubernetes.Version,
		"network": spec.Network.CIDR, "pods": spec.Network.PodCIDR,
		"control_planes": spec.ControlPlane.Replicas, "control_plane_flavor": spec.ControlPlane.Flavor,
		"control_plane_disk": cmp.Or(spec.ControlPlane.DiskGiB, cluster.DefaultDiskGiB),
		"workers":            *group.Count, "worker_flavor": group.Flavor, "worker_disk": cmp.Or(group.DiskGiB, cluster.DefaultDiskGiB),
		"wait": wait,
	}
}

func (t tofu) run(ctx context.Context, args ...string) (output string, err error) {
	r, err := t.Tool(ctx, t.env, "tofu", append([]string{"-chdir=" + t.dir}, args...)...)
	if err == nil && r.Code != 0 {
		// The output repeats the whole plan; the log has it.
		err = fmt.Errorf("tofu %s: exit code %d\n%s", args[0], r.Code, r.Stderr)
	}
	return r.Stdout, err
}

// change runs a command that changes the cloud, without questions.
func (t tofu) change(ctx context.Context, args ...string) error {
	_, err := t.run(ctx, append(args, t.options...)...)
	return err
}

func (t tofu) create(ctx context.Context) error { return t.change(ctx, "apply") }

func (t tofu) grow(ctx context.Context, workers int) error {
	return t.change(ctx, "apply", "-var=workers="+strconv.Itoa(workers))
}

func (t tofu) destroy(ctx context.Context) error { return t.change(ctx, "destroy") }
