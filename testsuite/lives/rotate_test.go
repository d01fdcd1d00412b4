package lives

import "testing"

// Every activity of a rotation does its work twice. Afterwards a new machine joins with the new secrets.
func TestRotateEverything(t *testing.T) {
	afterCreation(t, "with lost results", file{planes: 1, max: 3}, func(l *life) {
		l.disturb()
		l.losingResults([]string{"FindOtherNodes", "ProveRotation", "EvictOldPods", "RevokeSecret"}, func() {
			l.ichor("rotate", demo, "--yes", "--detach")
			l.succeeds()
		})
		f := l.file
		f.batch = true
		l.applyNow(f)
	})
}
