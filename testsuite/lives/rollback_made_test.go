package lives

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// cancelledWithMade runs a story of a creation that is not finished, whose controllers have made a load balancer and a volume. Its function
// cancels the creation, and returns what that has printed.
func cancelledWithMade(t *testing.T, name string, story func(l *life, cancel func() string)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			l := newLife(t, nil)
			l.file = file{planes: 1, max: 3}
			ended := make(chan answer, 1)
			go func() { ended <- l.run("provision", "-f", "-") }()
			l.soon("the Kubernetes API answers", func() bool {
				rec, _, err := l.world.Observed().Record(t.Context(), demo)
				return err == nil && l.world.BootstrapTokens(rec.Ref) > 0
			})
			l.world.AddBalancer(l.record().Ref, "web")
			l.world.SetVolume(l.record().Ref, "data", false)
			story(l, func() string {
				l.must(l.client.CancelWorkflow(t.Context(), cluster.LifecycleID(demo), ""))
				a := <-ended
				if a.code == 0 {
					t.Fatalf("the creation was finished before:\n%s", a.out)
				}
				return a.out + a.errOut
			})
		})
	})
}

func TestRollbackDeletesWhatControllersMade(t *testing.T) {
	cancelledWithMade(t, "and names the volumes", func(l *life, cancel func() string) {
		var text string
		l.losingResults([]string{"ListMade", "DeleteMade"}, func() { text = cancel() })
		const kept = "volume data (PersistentVolumeClaim default/data): to delete it, run: ichor delete demo --delete-volumes"
		if !strings.Contains(text, kept) || strings.Contains(text, "all created resources") {
			l.t.Fatalf("it does not name the volume:\n%s", text)
		}
		l.leaves("data")
		l.deletes("--delete-volumes")
		l.leaves()
	})

	cancelledWithMade(t, "the Kubernetes API is dead", func(l *life, cancel func() string) {
		l.world.Kill(l.names(planes)[0])
		if text := cancel(); !strings.Contains(text, "may stay, since Kubernetes did not answer") {
			l.t.Fatalf("it does not say what it could not list:\n%s", text)
		}
		l.leaves("data")
	})
}
