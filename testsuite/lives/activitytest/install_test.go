package activitytest

import (
	"context"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func TestInstallTalos(t *testing.T) {
	lost, absent, busy := failure(fault.Ambiguous), failure(fault.NotFound), failure(fault.Conflict)
	for name, tc := range map[string]struct {
		answers []error
		pull    error
		want    outcome
		calls   int
	}{
		"it installs":                 {nil, nil, ok, 1},
		"an earlier attempt does":     {[]error{busy, busy}, nil, ok, 3},
		"the image was cleared away":  {[]error{absent}, nil, ok, 2},
		"the image cannot be had":     {[]error{absent}, failure(fault.Invalid), invalid(), 1},
		"no answer at first":          {[]error{failure(fault.Unavailable)}, nil, ok, 2},
		"lost answers":                {[]error{lost, lost}, nil, ok, 3},
		"a damaged image, twice":      {[]error{lost, absent, lost, absent}, nil, ok, 5},
		"never an exit code":          {[]error{lost, lost, lost}, nil, unsafe(), 3},
		"refused for its version":     {[]error{failure(fault.Unsafe)}, nil, unsafe(), 1},
		"the installer has no system": {[]error{failure(fault.Invalid)}, nil, invalid(), 1},
	} {
		small.run(t, name, func(c *scene) {
			in := talosact.InstallInput{NodeWorkInput: on(w1), Image: c.installer("v1.13.9")}
			do(c, c.PullImage, talosact.PullImageInput{NodeWorkInput: on(w1), Image: in.Image, Space: live.SystemImage})
			c.answer("Install", tc.answers...)
			c.answer("Pull", tc.pull)
			act(c, c.InstallTalos, in, tc.want)
			c.want(c.sent("Install") == tc.calls && (c.happened(world.Installed) == 1) == tc.want.succeeds(), c.asked("Install"))
		})
	}
	small.run(t, "busy for ever", func(c *scene) {
		c.Fail("Install", "", busy)
		act(c, c.InstallTalos, talosact.InstallInput{NodeWorkInput: on(w1), Image: c.installer("v1.13.9")}, notYet("an installer is already running"))
	})
}

// pulls notes the names of images with their namespaces.
type pulls struct {
	world.Talos
	all []string
}

func (p *pulls) Pull(ctx context.Context, bundle secrets.Value, address, image string, space live.ImageSpace, progress func(string)) error {
	name, _, _ := strings.Cut(path.Base(image), ":")
	p.all = append(p.all, strings.TrimPrefix(name, "kube-")+" "+string(space))
	return p.Talos.Pull(ctx, bundle, address, image, space, progress)
}

// A control plane also pulls the etcd of its next Talos, if that is known, before it boots that.
func TestPullImages(t *testing.T) {
	small.test(t, func(c *scene) {
		p, stage := &pulls{Talos: c.nodes.Talos}, c.stage(talosVersion, "v1.36.3")
		c.nodes.Talos = p
		pulled := func(want ...string) {
			c.T.Helper()
			equal(c, want, p.all)
			p.all = nil
		}
		installer := func(t wire.UpgradeTarget, version string, want outcome) {
			do(c, c.PullImage, talosact.PullImageInput{NodeWorkInput: on(t), Image: "factory/installer:" + version, Space: live.SystemImage}, want)
		}
		do(c, c.PullComponentImages, talosact.PullComponentsInput{NodeWorkInput: on(w1), Stage: stage})
		pulled("kubelet system")
		do(c, c.PullComponentImages, talosact.PullComponentsInput{NodeWorkInput: on(cp1), Stage: stage})
		pulled("kubelet system", "apiserver kubernetes", "controller-manager kubernetes", "scheduler kubernetes")
		installer(w1, "v1.14.1", ok)
		installer(cp1, "v1.99.0", ok)
		pulled("installer system", "installer system")
		installer(cp1, "v1.14.1", ok)
		pulled("installer system", "etcd system")
		fails("Pull", fault.Invalid)(c)
		installer(w1, "v1.14.0", invalid())
	})
}

func TestWaitBooted(t *testing.T) {
	away := failure(fault.Unavailable)
	fellBack := both(func(c *scene) { c.FallBack(w1.Node.Name) }, upgraded)
	then := func(f func(*live.NodeFacts)) change { return both(upgraded, facts(f)) }
	for name, tc := range map[string]struct {
		set    change
		boot   string
		stable time.Duration
		want   outcome
	}{
		"as wanted":            {upgraded, "a-boot-1", 0, ok},
		"it comes back":        {both(upgraded, func(c *scene) { c.answer("Facts", away, away, away, away) }), "a-boot-1", 10 * time.Second, ok},
		"not stable yet":       {upgraded, "a-boot-1", time.Hour, notYet("healthy for", "of 1h0m0s")},
		"the old version":      {fellBack, "a-boot-1", 0, unsafe("demo-worker-a", "booted the old slot: runs v1.13.5 with schematic", "wanted v1.13.9 with")},
		"the old schematic":    {then(func(f *live.NodeFacts) { f.Schematic = "old" }), "a-boot-1", 0, unsafe("booted the old slot")},
		"the same boot":        {asIs, "a-boot-1", 0, notYet("has not rebooted")},
		"no boot was needed":   {asIs, "", 0, notYet("it runs v1.13.5")},
		"old and not ready":    {both(fellBack, func(c *scene) { c.BreakKubelet(w1.Node.Name) }), "a-boot-1", 0, notYet("not ready: nodeReady")},
		"schematic not told":   {then(func(f *live.NodeFacts) { f.Schematic = "" }), "a-boot-1", 0, notYet("does not report its schematic")},
		"it has lost its disk": {then(maintenance), "a-boot-1", 0, notYet("maintenance mode")},
		"never back":           {killed(w1), "a-boot-1", 0, unavailable("its machine API does not answer")},
		"no Node object":       {both(withoutNode(w1), upgraded), "a-boot-1", 0, notYet("has no Node object")},
		"its Node is unready":  {both(nodeObject(w1, notReady), upgraded), "a-boot-1", 0, notYet("not Ready: no CNI")},
		"Kubernetes is away":   {both(upgraded, kubeAway), "a-boot-1", 0, unavailable(activities.APISilent)},
	} {
		small.run(t, name, func(c *scene) {
			tc.set(c)
			want := plan.Versions{Talos: "v1.13.9", Schematic: c.Record().Pinned.Schematic}
			out := act(c, c.WaitBooted, talosact.WaitBootedInput{NodeWorkInput: on(w1), BootID: tc.boot, Want: want, Stable: tc.stable}, tc.want)
			c.want(!tc.want.succeeds() || out.Talos == want.Talos && out.NodeReady && out.BootID == "a-boot-2" && out.Kubelet == kubernetesVersion, out)
		})
	}
}
