package fleets

import (
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
)

// wantScheduledBackup waits for a backup of a cluster that nobody has asked for.
func wantScheduledBackup(l *lives.Life, name string) {
	l.T.Helper()
	rec, _, err := l.World.Observed().Record(l.T.Context(), name)
	l.Must(err)
	for began := time.Now(); time.Since(began) < 2*time.Hour; time.Sleep(time.Minute) {
		all, err := l.World.Observed().Backups().List(l.T.Context(), rec.Ref)
		l.Must(err)
		for _, b := range all {
			if b.At.After(began) {
				return
			}
		}
	}
	l.T.Fatalf("%s is not backed up", name)
}

// An earlier release has followed a commit with typos, and has stored its specs and waves without these settings.
func TestASourceStoredWithTypos(t *testing.T) {
	const canary = "{name: test, labels: {env: test}, soak: 1m}"
	members := map[string]*lives.Member{"a": {Env: "test"}, "b": {Env: "prod"}}
	lives.InFleet(t, time.Time{}, lives.WavesFile(canary, "{name: prod}"), members, func(f *lives.FleetLife) {
		f.Worker.Kill()
		f.Waves, members["a"].Updates = lives.WavesFile(canary, "{name: prod, approve:true}"), ", canary:true"
		members["b"].Sysctl++ // as if this release made another spec of the same file
		f.Head = ""
		f.Push("The commit that the earlier release has read.", nil)
		status, sources := f.Status(), f.World.Observed().Sources()
		status.Head, status.Commit.ID, status.Rules = f.Head, f.Head, 0
		src, err := sources.Get(f.T.Context(), lives.Fleet)
		f.Must(err)
		f.Must(sources.PutStatus(f.T.Context(), src, status))
		f.StartWorker()

		f.Reaches("invalid applied")
		f.WantTexts("ichor status", f.Run("status", "a").Out,
			"a.yaml is corrected: spec.updates.canary (line 10): a space is missing", "waves.yaml: waves[1].approve (line 3): a space is missing")
		wantScheduledBackup(f.Life, "a")

		members["a"].Updates = ""
		f.Push("Both get a change, and the waves stay wrong.", func(m *lives.Member) { m.Sysctl++ })
		stays(f, 10*time.Minute, "waves waves")

		f.Waves = lives.WavesFile(canary, "{name: staging, labels: {env: stage}}", "{name: prod, approve: true}")
		f.Push("The waves are corrected.", nil)
		f.Reaches("done approval")
		wantBegun(f, "a")
		if out := f.Run("status", "a").Out; strings.Contains(out, "corrected") {
			f.T.Errorf("the status still has a problem:\n%s", out)
		}
		f.WantTexts("ichor source show", f.Run("source", "show", lives.Fleet).Out, "no cluster is in wave staging")
	})
}

func TestAPoolStoredWithATypo(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 1, Workers: 1}, lives.Boxes(3), func(p *lives.Pool) {
		p.Does(lives.ApplyFile)
		ctx, st := p.T.Context(), p.World.Observed()
		rec, revision, err := st.Record(ctx, lives.Demo)
		p.Must(err)
		stored := &rec.Spec.Cloud.Pool
		body, err := st.GetBody(ctx, stored.Ref, stored.SHA256)
		p.Must(err)
		typed := string(body.Reveal()) + "  - {name: spare, address: 10.0.0.99, mac: '02:00:00:00:00:99', flavor: other, zone:attic}\n"
		_, _, err = st.PutBody(ctx, lives.Demo, secrets.NewValue([]byte(typed)))
		p.Must(err)
		stored.SHA256 = cluster.Digest([]byte(typed))
		stored.Ref = cluster.BodyPrefix(lives.Demo) + stored.SHA256
		rec.SpecDigest = cluster.Cluster{
			APIVersion: cluster.APIVersion, Kind: cluster.Kind, Metadata: cluster.Metadata{Name: lives.Demo}, Spec: rec.Spec,
		}.Digest()
		_, err = st.PutRecord(ctx, rec, revision)
		p.Must(err)

		p.Does("upgrade " + lives.Demo + " --talos " + lives.NewerTalos + " --yes")
		p.Does("scale " + lives.WorkerPath + " --to 2 --wait")
		wantScheduledBackup(p.Life, lives.Demo)
		p.Cluster.Talos = lives.NewerTalos
		person := p.Reading("status "+lives.Demo, nil)
		types := person.Types
		person.Types = func(words []string) string { return types(append(words, "--yes")) }
		advice.Follow(p.T, person, "a space is missing after the colon", remedy.ApplyEdited(remedy.File))
	})
}
