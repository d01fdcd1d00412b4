package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/ichor-project/ichor/internal/clients/talos/talosversion"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/testsuite/proc"
)

// extension makes the cluster's image one that Talos does not publish, so that it is imported on AWS, too. It starts no service.
const extension = "siderolabs/util-linux-tools"

// initResult has the output of ichor init. The price is that of two machines.
type initResult struct {
	MonthlyPrice float64
	Currency     string
	Warnings     []struct{ Field, Reason string }
}

// planResult has the output of ichor plan.
type planResult struct {
	Create []struct {
		Kind, Name, Detail string
		Count              int
	}
	Lacks    []cloud.AccountProblem
	NotAsked string
}

// prepare starts Ichor, writes the spec, shows the plan and asks. It creates nothing in the cloud. It names the run and saves
// the journal only if the answer is yes.
func (r *run) prepare(ctx context.Context, o options) error {
	name := "realcloud-" + strings.ToLower(rand.Text()[:8])
	fmt.Printf("Starting Temporal and a worker in %s, and reading the account.\n", r.dir)
	port, err := proc.FreePort(netip.MustParseAddr("127.0.0.1"))
	if err != nil {
		return err
	}
	if err := r.command(ctx, io.Discard, "ichor", "up", "--port", strconv.Itoa(int(port))); err != nil {
		return err
	}
	if err := r.command(ctx, io.Discard, "ichor", "store", "mirror", "--decline"); err != nil { // its bucket would outlast the run
		return err
	}
	var version strings.Builder
	if err := r.command(ctx, &version, "ichor", "version"); err != nil {
		return err
	}
	c, written, err := r.writeSpec(ctx, name, o)
	if err != nil {
		return err
	}
	var planned planResult
	err = r.ichorJSON(ctx, &planned, "plan", "-f", specFile)
	for _, w := range written.Warnings {
		fmt.Println("Warning:", input.Problem{Field: w.Field, Reason: w.Reason})
	}
	for _, lack := range planned.Lacks {
		fmt.Println("The account lacks:", lack.Problem, lack.Remedy)
	}
	if err != nil {
		return err
	}
	if planned.NotAsked != "" {
		return fmt.Errorf("the account could not be checked: %s", planned.NotAsked)
	}
	r.Cloud, r.Version = withDefaults(c).Cloud, strings.TrimSpace(version.String())
	if _, r.Account, err = r.identify(ctx); err != nil {
		return err
	}
	r.Plan = describe(o, c, r.To, written, planned)
	account := "the project of the token in CLOUDSCALE_API_TOKEN"
	if o.cloud != "cloudscale" {
		account, _, _ = strings.Cut(r.Account, ".")
	}
	fmt.Printf("\nAccount: %s\n%s\n", account, r.Plan)
	if !o.yes {
		if err := confirm(ctx); err != nil {
			return err
		}
	}
	r.Name = name
	return r.save()
}

// writeSpec takes the versions that ichor init proposes as the target of the upgrade, and lets it write a spec with those
// before them. It adds an extension and room for a second worker node.
func (r *run) writeSpec(ctx context.Context, name string, o options) (c cluster.Cluster, result initResult, err error) {
	args := []string{"init", name, "--yes", "--cloud", o.cloud, "--control-planes", "1", "--nodes", "1"}
	args = append(args, strings.Fields(o.initFlags)...)
	for _, f := range [][2]string{{"--zone", o.zone}, {"--control-plane-flavor", o.flavor}} {
		if f[1] != "" {
			args = append(args, f[:]...)
		}
	}
	write := func(admins string, more ...string) (err error) {
		if admins != "" {
			more = append(more, "--admin-cidrs", admins)
		}
		if err = r.ichorJSON(ctx, &result, slices.Concat(args, more)...); err == nil {
			c, err = readSpec(r.path(name + ".yaml"))
		}
		if err != nil {
			return err
		}
		return os.Remove(r.path(name + ".yaml"))
	}
	if err := write(o.adminCIDRs); err != nil {
		return c, result, err
	}
	r.To = versions{c.Spec.Talos.Version, c.Spec.Kubernetes.Version}
	releases, err := factory().Releases(ctx)
	if err != nil {
		return c, result, err
	}
	from, err := before(r.To, releases)
	if err == nil {
		err = write(strings.Join(c.Spec.Network.AdminCIDRs, ","), "--talos", from.Talos, "--kubernetes", from.Kubernetes)
	}
	if err != nil {
		return c, result, err
	}
	c.Spec.Talos.Extensions, c.Spec.NodeGroups[0].Max = append(c.Spec.Talos.Extensions, extension), 2
	body, err := json.MarshalIndent(c, "", "  ")
	if err != nil {
		return c, result, err
	}
	return c, result, os.WriteFile(r.path(specFile), body, 0o600)
}

// before returns the previous release of Talos, and the newest Kubernetes of an earlier minor that it supports.
func before(to versions, releases []string) (versions, error) {
	target, _ := cluster.ParseVersion(cluster.MinorOf(to.Kubernetes)) // ichor init has checked it
	if i := slices.Index(releases, to.Talos); i > 0 {
		for _, kubernetes := range talosversion.VersionRules(releases).KubernetesFor(releases[i-1]) {
			if v, ok := cluster.ParseVersion(kubernetes); ok && v.Minor < target.Minor {
				return versions{releases[i-1], kubernetes}, nil
			}
		}
	}
	return versions{}, fmt.Errorf("there are no releases from which to upgrade to Talos %s and Kubernetes %s", to.Talos, to.Kubernetes)
}

// describe says what a run creates and costs.
func describe(o options, c cluster.Cluster, to versions, written initResult, planned planResult) string {
	var b strings.Builder
	flavor := c.Spec.ControlPlane.Flavor
	fmt.Fprintf(&b, "Cloud:   %s, zone %s\nName:    %s; only resources with this run's tags are deleted\n", o.cloud, c.Spec.Cloud.Zone, c.Metadata.Name)
	if o.has(partContract) {
		fmt.Fprintf(&b, "\nThe contract suite creates and deletes about 20 machines of flavor %s. At one time it has at most\n%s.\n",
			flavor, cloudtest.LiveNeeds)
	}
	if o.has(partCluster) {
		fmt.Fprintln(&b, "\nThe cluster has:")
		table := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
		for _, p := range planned.Create {
			fmt.Fprintf(table, "  %d\t%s\t%s\t%s\n", p.Count, p.Kind, p.Name, p.Detail)
		}
		_ = table.Flush() // into memory
		fmt.Fprintf(&b, "It gets a second worker node for a while. Then it is upgraded from Talos %s and Kubernetes %s to %s and %s,\n"+
			"which imports a second image.\n", c.Spec.Talos.Version, c.Spec.Kubernetes.Version, to.Talos, to.Kubernetes)
	}
	if written.MonthlyPrice > 0 {
		fmt.Fprintf(&b, "\nCost: each machine has a list price of %.4f %s an hour. Disks, images, addresses, load balancers and traffic are extra.\n",
			written.MonthlyPrice/2/cloud.Price{Hourly: 1}.Monthly(), written.Currency)
	} else {
		fmt.Fprintf(&b, "\nCost: the cloud's API gave no prices. See its price list for %s, disks, images and load balancers.\n", flavor)
	}
	fmt.Fprintln(&b, "The run may take hours. It deletes everything at its end, and also after a failure or Ctrl-C.")
	return b.String()
}

func confirm(ctx context.Context) error {
	fmt.Print("Type yes to create these resources: ")
	answer := make(chan string, 1)
	go func() {
		line, _ := bufio.NewReader(os.Stdin).ReadString('\n') // the end of the input is no yes
		answer <- strings.TrimSpace(line)
	}()
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case line := <-answer:
		if line != "yes" {
			return errors.New("the answer was not yes; in a script, run: make real-cloud CLOUD=… CONFIRM=yes")
		}
		return nil
	}
}
