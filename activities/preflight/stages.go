package preflight

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// configs checks that all components work with the machine configs that nodes have in each stage, and finds the changes of
// configs that have to come early for that.
func (c *findings) configs(ctx context.Context) {
	if len(c.in.Stages) == 0 {
		return
	}
	if err := c.stageCheck().order(ctx); err != nil {
		c.problem("configs", "cannot be checked: %v; try again", err)
	}
}

// corrections finds out whether a change takes a setting from an unhealthy cluster with which one of its components does not run. An
// upgrade of an earlier release may have finished with it. Configs that cannot be checked have been reported.
func (c *findings) corrections(ctx context.Context) {
	if len(c.in.Stages) == 0 || !c.isUnhealthy() || slices.ContainsFunc(c.in.Stages, upgradeplan.Stage.RaisesVersions) {
		return
	}
	k := c.stageCheck()
	if had, err := k.judgeLast(ctx, k.recorded); err == nil && len(had.settings) > 0 {
		wanted, err := k.judgeLast(ctx, c.in.Last.Spec)
		c.out.Corrects = err == nil && len(wanted.settings) < len(had.settings)
	} else {
		c.out.Corrects = c.mayFixLeader(ctx) || mayFixExtension(ctx, c)
	}
}

func (c *findings) isUnhealthy() bool {
	return slices.ContainsFunc(c.out.Problems, func(r plan.Refusal) bool { return r.Kind == plan.RefusedUnhealthy })
}

func (c *findings) stageCheck() *stageCheck {
	return &stageCheck{findings: c, recorded: upgradeplan.WithConfigs(c.in.Last.Spec, c.rec.Spec)}
}

// stageCheck judges the configs of stages.
type stageCheck struct {
	*findings
	// recorded is the wanted spec with the recorded configs.
	recorded cluster.Spec
	// running are the configs of the nodes, once they are read; empty ones for those without an answer.
	running []secrets.Value
}

// verdict is what a stage refuses of the configs that nodes have in it; nothing if all stages pass.
type verdict struct {
	stage    upgradeplan.Stage
	spec     cluster.Spec
	settings []live.RefusedSetting
	problems []plan.Refusal
}

func (v verdict) passes() bool { return len(v.problems) == 0 }

func (v *verdict) add(field, text string) {
	if r := (plan.Refusal{Field: field, Reason: text}); !slices.Contains(v.problems, r) {
		v.problems = append(v.problems, r)
	}
}

// names lists the refused settings for people.
func (v verdict) names() string {
	var out []string
	for _, s := range v.settings {
		out = append(out, s.Name+" of "+s.Component)
	}
	return wire.Listed(plan.SortedSet(out))
}

func (k *stageCheck) report(v verdict, do string) {
	for _, p := range v.problems {
		k.problem(p.Field, "%s; %s", p.Reason, do)
	}
}

// order leaves the wanted configs for the end, unless a stage refuses those before it.
func (k *stageCheck) order(ctx context.Context) error {
	v, err := k.judgeWanted(ctx)
	if err != nil || !v.passes() {
		k.report(v, "edit the spec, and run: "+string(remedy.ApplyEdited(remedy.File)))
		return err
	}
	var late verdict // why the wanted configs cannot come first
	if why := k.whyConfigsFirst(); why != "" {
		first := []upgradeplan.EarlyConfig{{Before: k.in.Stages[0].To, Wanted: true, Reason: why}}
		if late, err = k.walk(ctx, first); err != nil || late.passes() {
			k.out.Early = first
			return err
		}
	}
	for k.out.Early = k.in.Early; ; {
		if v, err = k.walk(ctx, k.out.Early); err != nil {
			return err
		}
		if v.passes() {
			break
		}
		if found, err := k.changeBefore(ctx, v); err != nil || !found {
			at := v.stage.From
			k.report(v, fmt.Sprintf("this needs two edits: first the spec with Talos %s and Kubernetes %s, without this setting and without those that "+
				"only newer versions accept, then the whole spec; apply each with: %s", at.Talos, at.Kubernetes, remedy.ApplyEdited(remedy.File)))
			return err
		}
	}
	if k.isUnhealthy() && (len(k.out.Early) == 0 || k.out.Early[0].Before != k.in.Stages[0].To) {
		k.report(late, "nodes that are not upgraded yet get a correction, too, so this needs two edits: first the spec without this setting, "+
			"then the whole spec; apply each with: "+string(remedy.ApplyEdited(remedy.File)))
	}
	return nil
}

// whyConfigsFirst says why the wanted configs should precede all stages; empty if they need not.
func (k *stageCheck) whyConfigsFirst() string {
	had, gets := k.rec.Spec, k.in.Last.Spec
	gains := func(n cluster.NodeKind) bool {
		return catalog.GainsService(had.TalosOf(n.Group).Extensions, gets.TalosOf(n.Group).Extensions)
	}
	switch {
	case k.in.ConfigsFirst:
		return "machine configs change first, since they may correct the unfinished upgrade"
	case k.in.Stages[0].Installs() && slices.ContainsFunc(had.NodeKinds(cluster.Pool{}), gains) &&
		(!activities.SameConfig(had, gets) || !activities.SamePool(had, gets)):
		return "machine configs change first, since a new extension waits for its own while the node boots"
	}
	return ""
}

// judgeWanted judges the wanted configs with the wanted versions. A change that keeps the versions may keep what is refused already.
func (k *stageCheck) judgeWanted(ctx context.Context) (verdict, error) {
	v, err := k.judgeLast(ctx, k.in.Last.Spec)
	if err != nil || v.passes() || slices.ContainsFunc(k.in.Stages, upgradeplan.Stage.RaisesVersions) {
		return v, err
	}
	had, err := k.judgeLast(ctx, k.recorded)
	v.problems = slices.DeleteFunc(v.problems, func(r plan.Refusal) bool { // its patch may have another place in the list
		return slices.ContainsFunc(had.problems, func(h plan.Refusal) bool { return h.Reason == r.Reason })
	})
	return v, err
}

// judgeLast judges the configs of a spec with the wanted versions.
func (k *stageCheck) judgeLast(ctx context.Context, spec cluster.Spec) (verdict, error) {
	final := activities.VersionsOf(k.in.Last.Pinned)
	return k.judge(ctx, upgradeplan.Stage{Kind: upgradeplan.StageConfig, From: final, To: final}, spec)
}

// changeBefore adds a change of configs after which a stage passes, if there is one: the wanted configs, or, while the older versions
// refuse those, the present ones without the refused settings.
func (k *stageCheck) changeBefore(ctx context.Context, refused verdict) (found bool, err error) {
	if !refused.stage.Installs() {
		return false, nil
	}
	e := upgradeplan.EarlyConfig{
		Before: refused.stage.To, Wanted: true, Reason: "machine configs change first, since the next stage refuses " + refused.names(),
	}
	v, err := k.walk(ctx, append(slices.Clip(k.out.Early), e))
	if err == nil && !v.passes() {
		if !slices.ContainsFunc(k.in.Stages, func(s upgradeplan.Stage) bool { return s.Kind == upgradeplan.StageConfig }) {
			return false, nil // no stage would bring the wanted configs afterwards
		}
		e.Wanted, e.Reason = false, "removes only "+refused.names()+", which the next stage refuses; the other changes need newer versions"
		if e.Patches, err = k.without(ctx, refused); err == nil {
			v, err = k.walk(ctx, append(slices.Clip(k.out.Early), e))
		}
	}
	if err != nil || !v.passes() && (v.stage.Early != nil || v.stage == refused.stage) {
		return false, err
	}
	k.out.Early = append(slices.Clip(k.out.Early), e)
	return true, nil
}

// without stores the patches of a stage without its refused settings, and returns them by the digests of the former ones.
func (k *stageCheck) without(ctx context.Context, v verdict) (map[string]cluster.Source, error) {
	out := map[string]cluster.Source{}
	for _, kind := range v.spec.NodeKinds(cluster.Pool{}) {
		for _, p := range v.spec.PatchesOf(kind.Role, kind.Group) {
			body, err := k.Store.Body(ctx, k.in.Ref, p.Source.Ref, p.Source.SHA256)
			if err != nil {
				return nil, err
			}
			left, err := k.Inspect.PatchWithout(body.Reveal(), v.settings)
			if err == nil && left != nil {
				out[p.Source.SHA256], err = k.Store.EnsureBody(ctx, k.in.Ref, secrets.NewValue(left))
			}
			if err != nil {
				return nil, err
			}
		}
	}
	return out, nil
}

// walk returns the verdict of the first stage that does not pass, with some early changes.
func (k *stageCheck) walk(ctx context.Context, early []upgradeplan.EarlyConfig) (v verdict, err error) {
	spec, configured := k.recorded, false
	for _, s := range upgradeplan.WithEarlyConfigs(k.in.Stages, early, activities.VersionsOf(k.rec.Pinned)) {
		if !s.Installs() && s.Early == nil {
			break // the wanted configs with the wanted versions have been judged
		}
		spec, configured = s.Configs(spec, k.in.Last.Spec), configured || s.Kind != upgradeplan.StageTalos
		v, err = k.judge(ctx, s, spec)
		if err == nil && v.passes() && !configured && s.From.Talos != s.To.Talos {
			err = k.judgeRunning(ctx, &v)
		}
		if err != nil || !v.passes() {
			return v, err
		}
	}
	return verdict{}, nil
}

// judge renders a config for each kind of node. Components judge their settings one by one, so while some are newer than
// others, each is as before the stage or as after it.
func (k *stageCheck) judge(ctx context.Context, s upgradeplan.Stage, spec cluster.Spec) (verdict, error) {
	v := verdict{stage: s, spec: spec}
	pool, err := activities.ReadPool(ctx, k.Store, k.in.Ref, spec.Cloud)
	if err != nil {
		return v, err
	}
	for _, kind := range spec.NodeKinds(pool) {
		on := s.Reached(k.in.Runs[kind.Group])
		if s.Installs() && on == k.in.Runs[kind.Group] {
			continue // the stage is for other groups
		}
		if err := k.judgeKind(ctx, &v, kind, on); err != nil {
			return v, err
		}
	}
	return v, nil
}

func (k *stageCheck) judgeKind(ctx context.Context, v *verdict, kind cluster.NodeKind, on plan.Versions) error {
	view := k.rec
	view.Spec, view.Pinned.TalosVersion = v.spec, on.Talos
	r := activities.NewRenderer(k.Store, k.Configs, view, k.bundle)
	config, err := r.Sample(ctx, kind)
	if fault.Is(err, fault.Invalid) { // such as a document that this Talos does not know
		v.add(kind.Group, fault.MessageOf(err))
		return nil
	}
	if err != nil {
		return err
	}
	found, err := k.refused(config, live.RunsWith{Talos: on.Talos, Kubernetes: on.Kubernetes})
	if err != nil || len(found) == 0 {
		return err
	}
	patches, err := r.PatchesOfNode(ctx, kind.Role, kind.Group, kind.Machine.Name)
	for _, s := range found {
		field := kind.Group
		for _, p := range patches { // the last patch that sets it wins
			if bytes.Contains(bytes.ReplaceAll(p.Body, []byte("_"), []byte("-")), []byte(strings.ReplaceAll(s.Name, "_", "-"))) {
				field = p.Field
			}
		}
		v.add(field, s.String())
	}
	v.settings = append(v.settings, found...)
	return err
}

// judgeRunning adds what a new Talos refuses of the configs that nodes run. It boots with these, which differ from the recorded
// ones after an interrupted change, or one by hand.
func (k *stageCheck) judgeRunning(ctx context.Context, v *verdict) error {
	if k.running == nil {
		k.readRunning(ctx)
	}
	for i, t := range k.in.Nodes {
		if has := k.in.Runs[t.Group].Talos; len(k.running[i].Reveal()) == 0 || has != "" && !plan.Newer(v.stage.To.Talos, has) {
			continue
		}
		found, err := k.refused(k.running[i], live.RunsWith{Talos: v.stage.To.Talos})
		if err != nil {
			return err
		}
		for _, s := range found {
			v.add(t.Node.Name, "its machine config "+s.String())
		}
		v.settings = append(v.settings, found...)
	}
	return nil
}

func (k *stageCheck) readRunning(ctx context.Context) {
	k.running = make([]secrets.Value, len(k.in.Nodes))
	errs := make([]error, len(k.in.Nodes))
	_ = attempt.Each(k.in.Nodes, func(i int, t wire.UpgradeTarget) error { // errors are in errs
		ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
		defer cancel()
		k.running[i], errs[i] = k.Machines.Config(ctx, k.bundle, t.Node.Address)
		return nil
	})
	for i, t := range k.in.Nodes {
		if errs[i] != nil && !slices.ContainsFunc(k.out.Problems, func(r plan.Refusal) bool { return r.Field == t.Node.Name }) {
			k.unhealthy(t.Node.Name, "its machine config cannot be read: %v; try again", errs[i])
		}
	}
}

// refused returns the settings of a config with which a component does not run.
func (k *stageCheck) refused(config secrets.Value, on live.RunsWith) ([]live.RefusedSetting, error) {
	on.EtcdData = k.etcdData
	found, err := k.Inspect.Refusals(config, on)
	return slices.DeleteFunc(found, func(s live.RefusedSetting) bool { return s.When == live.Misbehaves }), err
}
