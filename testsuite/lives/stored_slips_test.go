package lives

import (
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/advice"
)

// wantScheduledBackup waits for a backup of a cluster that nobody has asked for.
func wantScheduledBackup(l *life, name string) {
	l.t.Helper()
	rec, _, err := l.world.Observed().Record(l.t.Context(), name)
	l.must(err)
	for began := time.Now(); time.Since(began) < 2*time.Hour; time.Sleep(time.Minute) {
		all, err := l.world.Observed().Backups().List(l.t.Context(), rec.Ref)
		l.must(err)
		for _, b := range all {
			if b.At.After(began) {
				return
			}
		}
	}
	l.t.Fatalf("%s is not backed up", name)
}

// An earlier release has followed a commit with slips, and has stored its specs and waves without these settings.
func TestASourceStoredWithSlips(t *testing.T) {
	const canary = "{name: test, labels: {env: test}, soak: 1m}"
	members := map[string]*member{"a": {env: "test"}, "b": {env: "prod"}}
	inFleet(t, time.Time{}, wavesFile(canary, "{name: prod}"), members, func(f *fleetLife) {
		f.worker.Kill()
		f.waves, members["a"].updates = wavesFile(canary, "{name: prod, approve:true}"), ", canary:true"
		members["b"].sysctl++ // as if this release made another spec of the same file
		f.head = ""
		f.push("The commit that the earlier release has read.", nil)
		status, sources := f.status(), f.world.Observed().Sources()
		status.Head, status.Commit.ID, status.Rules = f.head, f.head, 0
		src, err := sources.Get(f.t.Context(), fleet)
		f.must(err)
		f.must(sources.PutStatus(f.t.Context(), src, status))
		f.startWorker()

		f.reaches("invalid applied")
		f.wantTexts("ichor status", f.run("status", "a").out,
			"a.yaml is corrected: spec.updates.canary (line 10): a space is missing", "waves.yaml: waves[1].approve (line 3): a space is missing")
		wantScheduledBackup(f.life, "a")

		members["a"].updates = ""
		f.push("Both get a change, and the waves stay wrong.", func(m *member) { m.sysctl++ })
		f.stays(10*time.Minute, "waves waves")

		f.waves = wavesFile(canary, "{name: staging, labels: {env: stage}}", "{name: prod, approve: true}")
		f.push("The waves are corrected.", nil)
		f.reaches("done approval")
		f.wantBegun("a")
		if out := f.run("status", "a").out; strings.Contains(out, "corrected") {
			f.t.Errorf("the status still has a problem:\n%s", out)
		}
		f.wantTexts("ichor source show", f.run("source", "show", fleet).out, "no cluster is in wave staging")
	})
}

func TestAPoolStoredWithASlip(t *testing.T) {
	onPool(t, poolCluster{planes: 1, workers: 1}, boxes(3), func(p *pool) {
		p.does(applyFile)
		ctx, st := p.t.Context(), p.world.Observed()
		rec, revision, err := st.Record(ctx, demo)
		p.must(err)
		stored := &rec.Spec.Cloud.Pool
		body, err := st.GetBody(ctx, stored.Ref, stored.SHA256)
		p.must(err)
		typed := string(body.Reveal()) + "  - {name: spare, address: 10.0.0.99, mac: '02:00:00:00:00:99', flavor: other, zone:attic}\n"
		_, _, err = st.PutBody(ctx, demo, secrets.NewValue([]byte(typed)))
		p.must(err)
		stored.SHA256 = cluster.Digest([]byte(typed))
		stored.Ref = cluster.BodyPrefix(demo) + stored.SHA256
		rec.SpecDigest = cluster.Cluster{APIVersion: cluster.APIVersion, Kind: cluster.Kind, Metadata: cluster.Metadata{Name: demo}, Spec: rec.Spec}.Digest()
		_, err = st.PutRecord(ctx, rec, revision)
		p.must(err)

		p.does("upgrade " + demo + " --talos " + newerTalos + " --yes")
		p.does("scale " + workerPath + " --to 2 --wait")
		wantScheduledBackup(p.life, demo)
		p.cluster.talos = newerTalos
		person := p.reading("status "+demo, nil)
		types := person.Types
		person.Types = func(words []string) string { return types(append(words, "--yes")) }
		advice.Follow(p.t, person, "a space is missing after the colon", remedy.ApplyEdited(remedy.File))
	})
}
