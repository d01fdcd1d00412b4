package ops

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/preview"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
)

// fleetOrder is a request that fits the fleet as it was read. Making one changes nothing.
type fleetOrder struct {
	op      string
	request gitops.FleetRequest
	// changes are the clusters whose changes it allows, which people see first.
	changes []sourceview.FleetCluster
	// question is confirmed by typing answer; empty if there is nothing to confirm.
	question, answer string
	// effect says what the request has done, by the fleet after a worker has read it. Errors: Conflict if it came too late.
	effect func(after sourceview.FleetView) (string, error)
}

func haltOrder(source, by, reason string) fleetOrder {
	op := "halt source " + source
	return fleetOrder{
		op: op, request: gitops.FleetRequest{Action: gitops.FleetPause, By: cmp.Or(by, "an operator"), Reason: strings.TrimSpace(reason)},
		effect: func(after sourceview.FleetView) (string, error) {
			if !after.Halt.Active() {
				return "", fault.New(fault.Conflict, op, "it is not halted; somebody has resumed it")
			}
			return fmt.Sprintf("Source %s is halted: no change starts, and running upgrades pause after their current nodes. Continue with: %s",
				source, remedy.FleetResume(source)), nil
		},
	}
}

// refuseWhilePaused refuses what would wait for the end of the source's pause, and take effect when nobody expects it. A halt may wait.
func refuseWhilePaused(v sourceview.FleetView, order fleetOrder) error {
	if !v.Paused || order.request.Action == gitops.FleetPause {
		return nil
	}
	return fault.New(fault.Conflict, order.op, "the source is paused, so it reads no requests; first resume it with: %s", remedy.ResumeSource(v.Source))
}

func resumeOrder(v sourceview.FleetView) (fleetOrder, error) {
	order := fleetOrder{op: "end the halt of source " + v.Source, request: gitops.FleetRequest{Action: gitops.FleetResume}}
	if !v.Halt.Active() && !slices.ContainsFunc(v.Requests, func(r gitops.FleetRequest) bool { return r.Action == gitops.FleetPause }) {
		if failed := v.Names(func(c sourceview.FleetCluster) bool { return c.State == gitops.FollowFailed }); len(failed) > 0 {
			return order, fault.New(fault.Conflict, order.op, "it is not halted; to retry %s: %s", phrase.Clusters(failed), remedy.ResumeSource(v.Source))
		}
		return order, fault.New(fault.Conflict, order.op, "it is not halted; %s says what its clusters wait for", remedy.FleetShow(v.Source))
	}
	order.effect = func(after sourceview.FleetView) (string, error) {
		if after.Halt.Active() {
			return "", fault.New(fault.Conflict, order.op, "%s", sourceview.HaltProblem(v.Source, after.Status.Fleet).What)
		}
		return fmt.Sprintf("%sThe halt of source %s has ended; watch the waves with: %s", runningText(after), v.Source, remedy.FleetShow(v.Source)), nil
	}
	return order, nil
}

// runningText says in lines which changes go on after a halt, and which do not.
func runningText(v sourceview.FleetView) (text string) {
	running := func(skipped bool) []string {
		return v.Names(func(c sourceview.FleetCluster) bool {
			return c.State == gitops.FollowApplying && skipped == (c.Stage == gitops.FleetSkipped)
		})
	}
	if names := running(false); len(names) > 0 {
		text = fmt.Sprintf("The changes of %s continue with their remaining nodes, unless you have paused them.\n", phrase.Clusters(names))
	}
	if names := running(true); len(names) > 0 {
		text += fmt.Sprintf("The changes of %s stay paused, since they were skipped, or reverted for the held clusters; to finish one: %s\n",
			phrase.SomeNames(names), remedy.FleetExpedite(v.Source, names[0]))
	}
	return text
}

// approveOrder approves the specs that a wave has now. Unless digest is empty, they must be the ones that it begins.
func approveOrder(v sourceview.FleetView, name, digest string) (fleetOrder, error) {
	order := fleetOrder{op: "approve wave " + name, answer: name}
	w, err := waveNamed(v, order.op, name)
	switch {
	case err != nil:
		return order, err
	case !w.NeedsApproval:
		return order, fault.New(fault.Conflict, order.op, "it is %s, and none of its clusters waits for an approval; see: %s",
			w.State, remedy.FleetShow(v.Source))
	case !strings.HasPrefix(w.Digest, digest):
		return order, changedSince(v, order.op, name)
	}
	order.request = gitops.FleetRequest{Action: gitops.FleetApprove, Wave: name, Digest: w.Digest}
	order.changes = slices.DeleteFunc(slices.Clone(v.Clusters), func(c sourceview.FleetCluster) bool { return c.Wave != name || c.Stage != gitops.FleetHeld })
	order.question = fmt.Sprintf("This approves wave %q.", name)
	order.effect = func(after sourceview.FleetView) (string, error) {
		if now, err := waveNamed(after, order.op, name); err != nil || now.NeedsApproval {
			return "", cmp.Or(err, changedSince(v, order.op, name))
		}
		return fmt.Sprintf("Approved: wave %s with %s (digest %s); watch it with: %s",
			name, phrase.Count(len(order.changes), "cluster"), phrase.Short(w.Digest), remedy.FleetShow(v.Source)), nil
	}
	return order, nil
}

func changedSince(v sourceview.FleetView, op, wave string) error {
	return fault.New(fault.Conflict, op, "its clusters or their specs have changed since they were shown, so it still needs an approval; "+
		"review and approve the new ones with: %s", remedy.FleetApprove(v.Source, wave))
}

// waveNamed finds a wave. Errors: NotFound, with the names that there are.
func waveNamed(v sourceview.FleetView, op, name string) (gitops.WaveSummary, error) {
	var names []string
	for _, w := range v.Waves {
		if names = append(names, w.Name); w.Name == name {
			return w, nil
		}
	}
	if len(names) == 0 {
		return gitops.WaveSummary{}, fault.New(fault.NotFound, op, "source %s has not read a valid file of waves; see: %s", v.Source,
			remedy.FleetShow(v.Source))
	}
	return gitops.WaveSummary{}, fault.New(fault.NotFound, op, "source %s has no such wave; %s", v.Source, meantOf(name, names))
}

// meantOf names the word that was probably meant, or some of those that there are.
func meantOf(word string, names []string) string {
	known := map[string]bool{}
	for _, name := range names {
		known[name] = true
	}
	if meant := decode.Closest(word, known); meant != "" {
		return "did you mean " + meant + "?"
	}
	return "it has " + cmp.Or(phrase.SomeNames(names), "none")
}

// chosenClusters returns clusters by their names, each once. Errors: NotFound for one that the source lacks; Conflict, with the reason that unfit
// returns, also for one that waves do not concern.
func chosenClusters(v sourceview.FleetView, op string, names []string, unfit func(sourceview.FleetCluster) string) (out []sourceview.FleetCluster, err error) {
	known, states := []string{}, map[string]gitops.FollowState{}
	for _, c := range v.Status.Clusters {
		if c.Name != "" {
			known, states[c.Name] = append(known, c.Name), c.State
		}
	}
	for _, name := range phrase.Distinct(names) {
		if _, has := states[name]; !has {
			return nil, fault.New(fault.NotFound, op, "source %s has no cluster %q; %s", v.Source, name, meantOf(name, known))
		}
		c := sourceview.FleetCluster{Name: name, State: states[name]}
		if i := slices.IndexFunc(v.Clusters, func(c sourceview.FleetCluster) bool { return c.Name == name }); i >= 0 {
			c = v.Clusters[i]
		}
		if why := unfit(c); why != "" {
			return nil, fault.New(fault.Conflict, op, "%s %s; nothing was done; see: %s", name, why, remedy.FleetShow(v.Source))
		}
		out = append(out, c)
	}
	return out, nil
}

// clustersOrder is an order for the specs that clusters have now. done is its text once a worker has granted it for all of them.
func clustersOrder(v sourceview.FleetView, op string, action gitops.FleetAction, clusters []sourceview.FleetCluster, done string) fleetOrder {
	digests, names := map[string]string{}, []string{}
	for _, c := range clusters {
		digests[c.Name], names = c.Digest, append(names, c.Name)
	}
	effect := func(after sourceview.FleetView) (string, error) {
		var late []string
		for _, c := range after.Status.Clusters {
			if was, meant := digests[c.Name]; meant && was != c.Digest {
				late = append(late, c.Name)
			}
		}
		if len(late) > 0 {
			return "", fault.New(fault.Conflict, op, "a newer commit has changed the specs of %s, for which the request does not count; see: %s",
				phrase.SomeNames(late), remedy.FleetShow(v.Source))
		}
		text := fmt.Sprintf("%s: %s.", done, phrase.SomeNames(names))
		if action == gitops.FleetSkip && after.Halt.Active() {
			return fmt.Sprintf("%s The source stays halted; continue with: %s", text, remedy.FleetResume(v.Source)), nil
		}
		return fmt.Sprintf("%s Watch the waves with: %s", text, remedy.FleetShow(v.Source)), nil
	}
	return fleetOrder{op: op, request: gitops.FleetRequest{Action: action, Clusters: digests}, effect: effect}
}

func skipOrder(v sourceview.FleetView, names []string) (fleetOrder, error) {
	op := "skip " + phrase.SomeNames(names)
	clusters, err := chosenClusters(v, op, names, func(c sourceview.FleetCluster) string {
		if c.Wave == "" {
			return "is " + string(c.State) + ", and not in a fleet rollout"
		}
		return ""
	})
	return clustersOrder(v, op, gitops.FleetSkip, clusters, "Skipped"), err
}

// expediteOrder expedites clusters; without names all that are held and not skipped.
func expediteOrder(v sourceview.FleetView, names []string) (fleetOrder, error) {
	op := "expedite " + cmp.Or(phrase.SomeNames(names), "all held clusters")
	if len(names) == 0 {
		if names = v.Names(func(c sourceview.FleetCluster) bool { return c.Stage == gitops.FleetHeld }); len(names) == 0 {
			return fleetOrder{op: op}, fault.New(fault.Conflict, op, "source %s holds none; see: %s", v.Source, remedy.FleetShow(v.Source))
		}
	}
	clusters, err := chosenClusters(v, op, names, func(c sourceview.FleetCluster) string {
		halted := c.Stage == gitops.FleetChanging && v.Halt.Active() || c.Stage == gitops.FleetSkipped && c.State == gitops.FollowApplying
		if c.State != gitops.FollowHeld && !halted {
			return "is " + string(c.State) + ", not held"
		}
		return ""
	})
	order := clustersOrder(v, op, gitops.FleetExpedite, clusters, "Expedited")
	const regardless = "now, regardless of waves, gates and a halt."
	order.changes, order.answer = clusters, v.Source
	order.question = fmt.Sprintf("This changes %s at once and %s They belong to source %q.", phrase.Count(len(clusters), "cluster"), regardless, v.Source)
	if len(clusters) == 1 {
		order.question, order.answer = fmt.Sprintf("This changes cluster %q %s", clusters[0].Name, regardless), clusters[0].Name
	}
	return order, err
}

// retriggerEvery is the time between two requests for a sync. Temporal drops one that comes while the source runs.
const retriggerEvery = 5 * time.Second

// awaitGrant waits until a worker has read a stored request, and returns the fleet after that. Errors: context.DeadlineExceeded after wait.
func awaitGrant(
	ctx context.Context, t client.Client, st *store.Store, src gitops.GitSource, r gitops.FleetRequest, wait time.Duration,
) (sourceview.FleetView, error) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for triggered := time.Now(); runs.Sleep(ctx, runs.PollEvery); {
		requests, err := st.Sources().Requests(ctx, src)
		waits := err != nil // the request is stored, so a store that is away for a moment is no failure
		for _, other := range requests {
			waits = waits || other.Fleet.Action == r.Action && other.Fleet.At.Equal(r.At)
		}
		if !waits {
			if v, err := sourceview.ReadFleet(ctx, st, src, sourceview.Schedule{}); err == nil {
				return v, nil
			}
		} else if time.Since(triggered) >= retriggerEvery {
			triggered = time.Now()
			_ = t.ScheduleClient().GetHandle(ctx, cluster.GitSourceID(src.Name)).Trigger(ctx, client.ScheduleTriggerOptions{}) // the schedule goes on by itself
		}
	}
	return sourceview.FleetView{}, ctx.Err()
}

// EqualChanges are the changed fields that some clusters have in common.
type EqualChanges struct {
	Clusters []string `json:"clusters"`
	// Creates says that they do not exist yet.
	Creates bool `json:"creates,omitempty"`
	Effects
}

// ChangesOf compares the specs that a source has for clusters with their records. It asks no node, so it is quick and works while they are down.
// Errors: Conflict if the source has other specs by now.
func ChangesOf(
	ctx context.Context, q *runs.TaskQueue, st *store.Store, src gitops.GitSource, clusters []sourceview.FleetCluster,
) (out []EqualChanges, err error) {
	groups := map[string]int{}
	for _, c := range clusters {
		spec, err := st.Sources().Spec(ctx, src, c.Name)
		if err != nil {
			return nil, err
		}
		if spec.Digest() != c.Digest {
			return nil, fault.New(fault.Conflict, "read the spec of "+c.Name, "the source is reading a newer commit; nothing was done; run the command again")
		}
		rec, _, err := st.Record(ctx, c.Name)
		if err != nil && !fault.Is(err, fault.NotFound) {
			return nil, err
		}
		one := EqualChanges{Creates: !runs.IsLive(rec)}
		if !one.Creates {
			one.Effects, _ = effectsOf(ctx, q, rec, spec, preview.Observed{}, false)
		}
		text, err := json.Marshal(one)
		if err != nil {
			return nil, err
		}
		i, known := groups[string(text)]
		if !known {
			i, groups[string(text)], out = len(out), len(out), append(out, one)
		}
		out[i].Clusters = append(out[i].Clusters, c.Name)
	}
	return out, nil
}
