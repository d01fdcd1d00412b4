package initcmd

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/preset"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/specs/specfile"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/testsuite/fixture/clitest"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestInitTakesDefaults(t *testing.T) {
	var r initTrial
	result, err := r.try(t, nil, "--cloud cloudscale")
	if err != nil {
		t.Fatal(err)
	}
	want := `# Create the cluster, or apply changes to this file, with: ichor apply -f shop.yaml
apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata: {name: shop}
spec:
  cloud: {provider: cloudscale, zone: lpg1}
  talos: {version: v1.14.1}
  kubernetes: {version: ` + r.offer.Versions.KubernetesFor("v1.14.1")[0] + `}
  # Who may reach the Talos and Kubernetes APIs of the nodes. This must include the machine of Ichor's worker.
  network: {adminCIDRs: [198.51.100.7/32]}
  controlPlane:
    replicas: 1 # 3 or 5 for high availability
    flavor: flex-4-2 # 2 vCPUs, 4 GiB
  nodeGroups:
    - name: general
      flavor: flex-4-2 # 2 vCPUs, 4 GiB
      min: 1
      max: 1 # the limit for ichor scale and the autoscaler
  # addons: [{preset: cert-manager}] # see: ichor addons list
`
	if diff := cmp.Diff(want, writtenSpec(t)); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff(initResult{File: "shop.yaml", Name: "shop"}, result); diff != "" {
		t.Errorf("a cloud without a price list has no price: %s", diff)
	}
}

func TestInitAsksAgainAfterBadAnswers(t *testing.T) {
	var r initTrial
	dialogue := [][2]string{ // an answer, and why it is refused
		{"", "enter aws, cloudscale, machines or openstack"},
		{"gcp", "must be aws, cloudscale, machines or openstack"},
		{"1"},
		{"canary-secret", "✘"},
		{"chain:prod"},
		{"", "enter a region"},
		{"eu-west-1a", "must be a region"},
		{"eu-west-1"},
		{"4", `no zone "4"; it has eu-west-1a, eu-west-1b, eu-west-1c`},
		{"2"},
		{"2", "odd number"},
		{"three", "must be 1, 3 or 5"},
		{" 3\r"},
		{"t3.nano", "control planes need at least 2 vCPUs, 4 GiB"},
		{"t9.huge", `no flavor "t9.huge" in eu-west-1b`},
		{""},
		{"0", "from 1 to 500"},
		{"2"},
		{"4"},
		{"1.12.8", "too old"},
		{"1.13.77", "has no release v1.13.77"},
		{"1.13"},
		{"1.37.0", "Talos v1.13 runs Kubernetes"},
		{"1.35.2"},
		{"what"},
		{"y"},
		{"0.0.0.0/0", "whole internet"},
		{"10.1.2.3/8", "host bits"},
		{"192.0.2.1, 2001:db8::/64"},
		{"csi-cloudscale", `no preset "csi-cloudscale" for aws`},
		{""},
	}
	var input strings.Builder
	for _, d := range dialogue {
		input.WriteString(d[0] + "\n")
	}
	result, err := r.try(t, strings.NewReader(input.String()), "")
	screen := r.screen.String()
	if err != nil {
		t.Fatalf("%v\n%s", err, screen)
	}
	rest := screen
	for _, d := range dialogue {
		var found bool
		if _, rest, found = strings.Cut(rest, d[1]); !found {
			t.Fatalf("%q was not refused with %q:\n%s", d[0], d[1], screen)
		}
	}
	opstest.WantText(t, screen, "1  t3.medium       2 vCPUs, 4 GiB, amd64    73 USD a month", "2  c7i-flex.large", "5  c6i.large",
		"1  v1.14.1\n   2  v1.13.5\ntalos [v1.14.1]",
		"admin-cidrs [198.51.100.7/32]")
	if all := screen + fmt.Sprint(r.asked); strings.Contains(all, "canary-secret") || strings.Contains(screen, "  t3.nano ") {
		t.Errorf("a secret or an unsuitable flavor is shown: %s", all)
	}
	text := writtenSpec(t)
	opstest.WantText(t, text, `zone: eu-west-1b, credentials: "chain:prod"`, "version: v1.13.5, extensions: [siderolabs/ecr-credential-provider]", "v1.35.2",
		`[192.0.2.1/32, "2001:db8::/64"]`, "replicas: 3", "zones: [eu-west-1b, eu-west-1a, eu-west-1c]", "flavor: m6i.large", "min: 2")
	if result.MonthlyPrice != 5*73 || result.Currency != "USD" {
		t.Errorf("price: %+v", result)
	}

	var again initTrial
	flags := strings.Join(r.answers, " ")
	if _, err := again.try(t, nil, flags); err != nil || writtenSpec(t) != text || again.lookups.Load() != 0 {
		t.Errorf("the flags %v give another file, or ask for the address: %v", r.answers, err)
	}
}

func TestInitRefusesBadFlags(t *testing.T) {
	const cs = "--cloud cloudscale "
	for flags, want := range map[string]string{
		"":                                   "--cloud needs a value: aws, cloudscale, machines or openstack",
		"--cloud aws":                        "--region needs a value",
		"--cloud aws --zone eu-west-1":       "--zone: ",
		"--cloud aws --zone eu-west-1f":      "--zone: the account has no zone",
		cs + "--region lpg":                  "--region is not used on cloudscale",
		cs + "--credentials chain:":          "--credentials: ",
		cs + "--control-planes 2":            "--control-planes: must be 1, 3 or 5",
		cs + "--control-plane-flavor 1":      `no flavor "1"`,
		cs + "--control-plane-flavor=":       "--control-plane-flavor needs a value",
		cs + "--node-flavor plus-8-2":        `no flavor "plus-8-2" in lpg1`,
		cs + "--node-flavor gpu1-64-8":       "has GPUs",
		cs + "--nodes -1":                    "--nodes: must be a number",
		cs + "--talos 1.99.0":                "newer than this Ichor supports",
		cs + "--kubernetes 1.36.77":          "Kubernetes has no release",
		cs + "--admin-cidrs=":                "--admin-cidrs needs a value",
		cs + "--admin-cidrs ,":               "--admin-cidrs: is required",
		cs + "--admin-cidrs ::/0":            "whole internet",
		cs + "--admin-cidrs 0.0.0.0":         "--admin-cidrs: ",
		cs + "--addons cilium,none":          `no preset "none"`,
		cs + "--ip-service ftp://127.0.0.1/": "must be an https URL",
	} {
		t.Run(flags, func(t *testing.T) {
			var r initTrial
			if _, err := r.try(t, nil, flags); cli.ExitCode(err) != report.ExitUsage || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want a usage error with %q", err, want)
			}
			clitest.WantFolder(t)
		})
	}
}

func TestInitNeverGuessesTheAddress(t *testing.T) {
	says := func(text string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, text) }
	}
	for name, service := range map[string]http.HandlerFunc{
		"empty": says(""), "page": says("<html>"), "any": says("0.0.0.0"), "range": says("0.0.0.0/0"), "IPv6": says("2001:db8::1"), "missing": http.NotFound,
		"moved":  func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/other", http.StatusFound) },
		"broken": func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	} {
		t.Run(name, func(t *testing.T) {
			r := initTrial{address: service}
			_, err := r.try(t, nil, "--cloud cloudscale")
			if cli.ExitCode(err) != report.ExitUsage || !strings.Contains(err.Error(), "give it with --admin-cidrs") || r.lookups.Load() != 1 {
				t.Errorf("%d requests: %v", r.lookups.Load(), err)
			}
			clitest.WantFolder(t)
		})
	}
	for first, lookups := range map[string]int32{"": 1, "n": 0} {
		r := initTrial{address: http.NotFound}
		if _, err := r.try(t, strings.NewReader(strings.Repeat("\n", 8)+first+"\n\n192.0.2.1\n\n"), "--cloud cloudscale"); err != nil {
			t.Fatal(err)
		}
		opstest.WantText(t, r.screen.String(), "✘ enter an address or a range")
		opstest.WantText(t, writtenSpec(t), "[192.0.2.1/32]")
		if r.lookups.Load() != lookups {
			t.Errorf("after %q: %d requests", first, r.lookups.Load())
		}
	}
}

// readThen is input that calls a function when it is read.
type readThen func()

func (f readThen) Read([]byte) (int, error) {
	f()
	return 0, io.EOF
}

func TestInitEndsAtEachQuestionWithoutAFile(t *testing.T) {
	const all = "2\n\n\n\n\n\n\n\n\n\n\n\n"
	for n := 1; n < len(all); n++ {
		var r initTrial
		if _, err := r.try(t, strings.NewReader(all[:n]), ""); cli.ExitCode(err) != report.ExitUsage || !strings.Contains(err.Error(), "the input ended") {
			t.Errorf("end of input after %d bytes: %v", n, err)
		}
		clitest.WantFolder(t)

		ctx, ctrlC := context.WithCancel(t.Context())
		var stopped initTrial
		stopped.prepare(t, "shop", io.MultiReader(strings.NewReader(all[:n]), readThen(func() { ctrlC(); <-t.Context().Done() })), "")
		if _, err := stopped.run(ctx, specfile.Reader{}); cli.ExitCode(err) != report.ExitInterrupted {
			t.Errorf("Ctrl-C after %d bytes: %v", n, err)
		}
		clitest.WantFolder(t)
	}
	ctx, ctrlC := context.WithCancel(t.Context())
	r := initTrial{edit: func(in api.CheckAccountInput, _ *api.CheckAccountResult) error {
		if !in.Offer {
			ctrlC()
		}
		return ctx.Err()
	}}
	r.prepare(t, "shop", strings.NewReader(all), "")
	if _, err := r.run(ctx, specfile.Reader{}); cli.ExitCode(err) != report.ExitInterrupted {
		t.Errorf("Ctrl-C during the last check: %v", err)
	}
	opstest.WantText(t, r.screen.String(), "ichor init shop --cloud cloudscale ")
	clitest.WantFolder(t)
}

func TestInitNeedsAnOffer(t *testing.T) {
	for want, edit := range map[string]func(*api.CheckAccountResult) error{
		"upgrade ichor-worker": func(r *api.CheckAccountResult) error { r.Offer = nil; return nil },
		"lists no flavor":      func(r *api.CheckAccountResult) error { r.Offer.Flavors = nil; return nil },
		"lists no Talos version": func(r *api.CheckAccountResult) error {
			r.Offer.Versions.TalosReleases = []string{"v1.12.8"}
			return nil
		},
		"(chain:)": func(*api.CheckAccountResult) error {
			return &report.RunError{Kind: fault.Unauthorized, Message: "refused"}
		},
	} {
		r := initTrial{edit: func(_ api.CheckAccountInput, out *api.CheckAccountResult) error { return edit(out) }}
		if _, err := r.try(t, nil, "--cloud aws --region eu-west-1"); cli.ExitCode(err) != report.ExitUnavailable || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
		clitest.WantFolder(t)
	}
}

func TestInitWarnsOfWhatApplyWouldLack(t *testing.T) {
	r := initTrial{env: map[string]string{"AWS_REGION": "eu-west-1"}, edit: func(_ api.CheckAccountInput, out *api.CheckAccountResult) error {
		out.Prices.Flavors, out.Prices.Error = map[string]cloud.Price{"t3.medium": {Hourly: 1, Currency: "USD"}}, "access denied"
		out.Lacks = []cloud.AccountProblem{{Field: "spec.controlPlane", Problem: "5 vCPUs are left", Remedy: "request more"}, cloud.MissingRole()}
		return nil
	}}
	r.specs.Record = func(context.Context, string) (cluster.Record, error) {
		return cluster.Record{Phase: cluster.PhaseReady}, nil
	}
	result, err := r.try(t, nil, "--cloud aws --control-planes 3 --control-plane-flavor m6i.large --node-flavor t3.medium")
	if err != nil {
		t.Fatal(err)
	}
	result.print(&r.screen)
	screen := r.screen.String()
	opstest.WantText(t, screen, "Prices are unavailable: access denied", "a cluster with this name exists",
		"ICHOR_AWS_INSTANCE_PROFILE=NAME ichor up --env ICHOR_AWS_INSTANCE_PROFILE",
		"spec.controlPlane: 5 vCPUs are left; request more", "ichor plan -f shop.yaml")
	if text := writtenSpec(t); strings.Contains(screen, "a month") || strings.Contains(text, "zones:") {
		t.Errorf("a part of the price is shown, or control planes are spread over two zones:\n%s%s", screen, text)
	}
}

func TestInitRecommendsApplyOnlyIfItWouldCreateTheCluster(t *testing.T) {
	const apply, doctor = "Create the cluster with: ichor apply -f shop.yaml\n", "ichor doctor -f shop.yaml\n"
	for name, tc := range map[string]struct {
		lacks    []cloud.AccountProblem
		err      error
		next     string
		warnings int
	}{
		"nothing is missing":  {next: apply},
		"missing later":       {lacks: []cloud.AccountProblem{{Problem: "quota", Later: true}}, next: apply, warnings: 1},
		"not checked":         {err: &report.RunError{Kind: fault.Unavailable}, next: apply, warnings: 1},
		"missing now":         {lacks: []cloud.AccountProblem{{Problem: "quota"}}, next: doctor, warnings: 1},
		"refused credentials": {err: &report.RunError{Kind: fault.Unauthorized}, next: doctor, warnings: 1},
		"no role":             {lacks: []cloud.AccountProblem{cloud.MissingRole()}, next: doctor, warnings: 1},
	} {
		t.Run(name, func(t *testing.T) {
			r := initTrial{edit: func(in api.CheckAccountInput, out *api.CheckAccountResult) error {
				if in.Offer {
					return nil
				}
				out.Lacks = tc.lacks
				return tc.err
			}}
			result, err := r.try(t, nil, "--cloud aws --region eu-west-1")
			result.print(&r.screen)
			if screen := r.screen.String(); err != nil || !strings.HasSuffix(screen, tc.next) || len(result.Warnings) != tc.warnings {
				t.Errorf("%v\n%s", err, screen)
			}
		})
	}
}

func TestInitAddsTheAddonsThatOthersNeed(t *testing.T) {
	var r initTrial
	r.prepare(t, "shop", nil, "--cloud cloudscale --addons metrics-server,csi-cloudscale --addons cilium,metrics-server")
	if err := r.questions(t.Context()); err != nil {
		t.Fatal(err)
	}
	c, _, err := decode.Cluster(r.render())
	var got []string
	for _, a := range c.Spec.Addons {
		got = append(got, a.Preset)
	}
	want := []string{"cilium", "kubelet-csr-approver", "metrics-server", "snapshot-controller", "csi-cloudscale"}
	if problems := preset.Expand(&c, preset.Context{Contract: "v1.14"}); err != nil || len(problems) > 0 || !slices.Equal(got, want) {
		t.Errorf("addons %v: %v, %v", got, err, problems)
	}
}

func TestInitWritesNoInvalidSpec(t *testing.T) {
	var r initTrial
	if _, err := r.try(t, nil, "--cloud cloudscale --nodes 200"); cli.ExitCode(err) != report.ExitInvalid || !strings.Contains(err.Error(), "is too small") {
		t.Errorf("more nodes than the default network has addresses: %v", err)
	}
	clitest.WantFolder(t)
}

func TestInitKeepsTextAsText(t *testing.T) {
	for _, name := range []string{"no", "null", "007", "1e3", "2026-01-02"} {
		var r initTrial
		const ref = `file:/a,b}#"c\d`
		r.prepare(t, name, nil, "--cloud cloudscale --credentials "+ref)
		if err := r.questions(t.Context()); err != nil {
			t.Fatal(err)
		}
		if c, _, err := decode.Cluster(r.render()); err != nil || c.Metadata.Name != name || c.Spec.Cloud.Credentials != ref {
			t.Errorf("%v:\n%s", err, r.render())
		}
	}
}

func TestInitReplacesNoFile(t *testing.T) {
	t.Chdir(t.TempDir())
	var wg sync.WaitGroup
	errs := make([]error, 8)
	for i := range errs {
		wg.Go(func() { errs[i] = writeNewFile("shop.yaml", fmt.Append(nil, i)) })
	}
	wg.Wait()
	winner := writtenSpec(t)
	for i, err := range errs {
		if won := fmt.Sprint(i) == winner; won != (err == nil) || !won && !fault.Is(err, fault.Conflict) {
			t.Errorf("writer %d, with %q in the file: %v", i, winner, err)
		}
	}
	if err := os.Symlink("elsewhere", "link.yaml"); err != nil {
		t.Fatal(err)
	}
	if err := writeNewFile("link.yaml", nil); !fault.Is(err, fault.Conflict) {
		t.Errorf("a dangling link: %v", err)
	}
	clitest.WantFolder(t, "link.yaml", "shop.yaml")
}

func TestInitRemovesWhatKilledRunsHaveLeft(t *testing.T) {
	var r initTrial
	r.prepare(t, "shop", nil, "--cloud cloudscale")
	otherCluster, usersOwn := "blog.yaml."+rand.Text()+".tmp", "shop.yaml.old.tmp"
	for _, name := range []string{"shop.yaml." + rand.Text() + ".tmp", "shop.yaml." + rand.Text() + ".tmp", otherCluster, usersOwn} {
		if err := os.WriteFile(name, []byte("apiVers"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := r.run(t.Context(), r.specs); err != nil {
		t.Fatal(err)
	}
	clitest.WantFolder(t, otherCluster, "shop.yaml", usersOwn)
}

func TestInitAsksBeforeItSharesCredentials(t *testing.T) {
	const flags = "--cloud cloudscale --credentials env:A --zone lpg1 --control-planes 1 --control-plane-flavor flex-4-2 --nodes 1 --node-flavor flex-4-2 " +
		"--talos v1.14.1 --admin-cidrs 192.0.2.1 --addons none --datastore etcd"
	for answer, shares := range map[string]bool{"yes": true, "no": false, "": false} {
		r := initTrial{edit: func(in api.CheckAccountInput, out *api.CheckAccountResult) error {
			if in.Spec.ControlPlane.Replicas > 0 && !in.Spec.Cloud.ShareCredentials {
				out.Lacks = append(out.Lacks, cloud.AccountProblem{Field: cluster.ShareField, Problem: "is not set"})
			}
			return nil
		}}
		result, err := r.try(t, strings.NewReader("\n"+answer+"\n"), flags) // after the version of Kubernetes
		if err != nil {
			t.Fatal(err)
		}
		if text := writtenSpec(t); strings.Contains(text, "shareCredentials: true") != shares || result.Refused == shares {
			t.Errorf("after %q it is refused: %t\n%s\n%s", answer, result.Refused, text, r.screen.String())
		}
	}
}
