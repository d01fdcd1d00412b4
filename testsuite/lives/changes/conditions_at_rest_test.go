package changes

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/testsuite/lives"
)

// conditionGauge is a handler of metrics that keeps the series of ichor_condition, by "GROUP TYPE STATUS REASON".
type conditionGauge struct {
	client.MetricsHandler
	tags   map[string]string
	series *sync.Map
}

func (g conditionGauge) WithTags(tags map[string]string) client.MetricsHandler {
	g.tags = tags
	return g
}

func (g conditionGauge) Gauge(name string) client.MetricsGauge {
	if name != "ichor_condition" {
		return g.MetricsHandler.Gauge(name)
	}
	return g
}

func (g conditionGauge) Update(value float64) {
	g.series.Store(strings.Join([]string{g.tags["group"], g.tags["type"], g.tags["status"], g.tags["reason"]}, " "), value)
}

// atRest compares the metric with the status of a life.
type atRest struct {
	*lives.Life
	// series has all that the metric has ever had.
	series sync.Map
}

func watchMetric(l *lives.Life) *atRest {
	r := &atRest{Life: l}
	l.Options.MetricsHandler = conditionGauge{MetricsHandler: client.MetricsNopHandler, series: &r.series}
	l.Worker.Stop()
	l.StartWorker()
	return r
}

// after waits. Then the groups in status and the metric must have the same conditions, and the cluster only some reasons beside AsExpected.
func (r *atRest) after(d time.Duration, want ...health.Reason) {
	r.T.Helper()
	time.Sleep(d)
	var s struct {
		Conditions health.Conditions
		Groups     []struct {
			Group      string
			Conditions health.Conditions
		}
	}
	r.Must(json.Unmarshal([]byte(r.RunWith("", "status", lives.Demo, "-o", "json").Out), &s))
	var reasons []health.Reason
	for _, c := range s.Conditions {
		if c.Status != health.True {
			reasons = append(reasons, c.Reason)
		}
	}
	if !slices.Equal(reasons, want) || len(s.Conditions) == 0 {
		r.T.Fatalf("want %v, not %+v", want, s.Conditions)
	}
	inStatus, inMetric := map[string]bool{}, map[string]bool{}
	for _, g := range s.Groups {
		for _, c := range g.Conditions {
			if c.Status != health.True {
				inStatus[strings.Join([]string{g.Group, string(c.Type), string(c.Status), string(c.Reason)}, " ")] = true
			}
		}
	}
	for key, value := range r.series.Range {
		if value == 1.0 {
			inMetric[key.(string)] = true
		}
	}
	if !maps.Equal(inStatus, inMetric) {
		r.T.Fatalf("status has %v, and the metric %v", inStatus, inMetric)
	}
}

// never requires that the metric has not had a reason so far.
func (r *atRest) never(reason health.Reason) {
	r.T.Helper()
	for key := range r.series.Range {
		if strings.HasSuffix(key.(string), " "+string(reason)) {
			r.T.Fatal("a false alarm: ", key)
		}
	}
}

// Times in which a read finds a fault of a node, of an addon and of a machine, or the end of one, and the metric has that.
const (
	nodeTurn, addonTurn, cloudTurn = 8 * time.Minute, 21 * time.Minute, 19 * time.Minute
	faultEnds                      = 5 * time.Minute
)

func TestStatusAndMetricHaveTheFaultsAtRest(t *testing.T) {
	f := lives.File{Planes: 1, Max: 3, Network: "machine: {network: {interfaces: [{interface: eth1, dhcp: true}]}}"}
	lives.AfterCreation(t, "on a cloud", f, func(l *lives.Life) {
		l.ProvideChart()
		f.Addon++
		l.ApplyNow(f)
		r, node := watchMetric(l), l.Names(lives.Workers)[0]

		l.Say("Only one machine has the link of the patch.")
		l.World.SetLinks(node, live.Link{Name: "eth1"})
		r.after(nodeTurn)
		l.World.SetLinks(node, live.Link{Name: "eth1", Down: true})
		r.after(nodeTurn, health.LinkDown)
		l.World.SetLinks(node)
		r.after(faultEnds, health.LinkMissing)
		l.World.SetLinks(node, live.Link{Name: "eth1"})

		l.Say("The pods of the addon restart now and then, and then crash.")
		for range 8 {
			l.World.CrashAddon(lives.Demo, "shop")
			time.Sleep(90 * time.Second)
			l.World.CrashAddon(lives.Demo, "")
			time.Sleep(150 * time.Second)
		}
		r.never(health.ObjectUnhealthy)
		l.World.CrashAddon(lives.Demo, "shop")
		r.after(addonTurn, health.ObjectUnhealthy)
		l.Says("addon shop: Deployment shop: 0 of 2 pods", "list")
		l.World.CrashAddon(lives.Demo, "")
		r.after(faultEnds)

		l.Say("An upgrade is no fault, but a node that goes back afterwards is.")
		f.Talos++
		l.ApplyNow(f)
		r.after(nodeTurn)
		r.never(health.OtherImage)
		l.World.BootOtherTalos(node, lives.TalosVersions[0])
		r.after(nodeTurn+faultEnds, health.OtherImage)
		l.ApplyNow(f)
		r.after(faultEnds)

		l.Say("Only the cloud knows these.")
		l.World.ShowFailed(node, false)
		r.after(cloudTurn, health.MachineFailed)
		l.World.HardReboot(node)
		r.after(cloudTurn)
		l.World.AddOrphan(node)
		r.after(cloudTurn, health.UnknownMachines)
	})
}

// The zones of the entries count, not those for which the machines were taken.
func TestControlPlanesOfAPoolInOneRack(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 3, MorePlanes: ", zones: [r1, r2, r3]"}, lives.Boxes(4), func(p *lives.Pool) {
		spare := p.Entry("node4")
		p.Entry("node1").Zone, p.Entry("node2").Zone, p.Entry("node3").Zone, spare.Zone = "r1", "r2", "r3", "r3"
		p.Does(lives.ApplyFile)
		r := watchMetric(p.Life)
		r.after(nodeTurn)

		p.Entry("node3").Zone, spare.Flavor = "r1", "small"
		p.Does(lives.ApplyFile)
		r.after(nodeTurn, health.RacksUneven)
		var s struct{ Conditions health.Conditions }
		p.Must(json.Unmarshal([]byte(p.Run("status", lives.Demo, "-o", "json").Out), &s))
		p.Does(strings.Join(s.Conditions.Failing(health.ZonesBalanced)[0].Remedy.Commands()[0][1:], " "))
		r.after(faultEnds)
	})
}
