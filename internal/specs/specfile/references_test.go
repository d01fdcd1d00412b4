package specfile

import (
	"testing"
)

func TestRecordedReferencesStayValid(t *testing.T) {
	notify := func(ref string) string { return shortSpec + "  notify: [{kind: slack, url: '" + ref + "'}]\n" }
	for ref, reason := range map[string]string{"file:~/hook": "absolute path", "store:hook": "store:secrets/"} {
		was := mustRead(t, Reader{}, notify("env:HOOK"))
		was.Cluster.Spec.Notify[0].URL = ref
		r := readerOf(was)
		problems, warnings := verdict(t, r, notify(ref))
		wantReasons(t, problems)
		wantReasons(t, warnings, "the cluster has it already")
		problems, _ = verdict(t, r, notify(ref+"2"))
		wantReasons(t, problems, reason)

		// The worker accepts the recorded spec, but no new cluster with it.
		ifNew, err := r.NewProblems(t.Context(), was.WithDigests())
		wantReasons(t, ifNew)
		ifNew, errNew := Reader{}.NewProblems(t.Context(), was.WithDigests())
		wantReasons(t, ifNew, reason)
		if err != nil || errNew != nil {
			t.Error(err, errNew)
		}
	}
}
