package helm

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Renderings that follow each other use one child, and see nothing of each other.
func TestRenderingsShareAChild(t *testing.T) {
	const secret = `{apiVersion: v1, kind: Secret, metadata: {name: a}, stringData: {a: {{ .Values.left | default "none" }}, b: x{{ randAlphaNum 20 }}}}
{{- $_ := set .Values "left" "behind" }}`
	synctest.Test(t, func(t *testing.T) {
		seen := map[string]bool{}
		render := func() process {
			t.Helper()
			r, err := call(t.Context(), rendering(secret, defaultLimits), nil, nil)
			text := string(r.Chart.Manifest)
			if err != nil || seen[text] || !strings.Contains(text, "a: none") || len(idle.list) != 1 {
				t.Fatalf("%v, %d children wait:\n%s", err, len(idle.list), text)
			}
			seen[text] = true
			return *idle.list[0]
		}
		first := render()
		if render().cmd != first.cmd {
			t.Error("the second rendering has another child")
		}
		if err := first.cmd.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		last := render()
		time.Sleep(idleTime)
		synctest.Wait()
		if first.cmd.ProcessState == nil || last.cmd.ProcessState == nil || len(idle.list) > 0 {
			t.Errorf("children are left: %v, %v", first.cmd.ProcessState, last.cmd.ProcessState)
		}
	})
}
