package api

import (
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
)

// The remedy of the error comes first. The general advice stays only where that remedy does not continue the run or take its place.
func TestAdviceAfter(t *testing.T) {
	const again = "run again: ichor apply -f FILE; it continues there"
	for name, tc := range map[string]struct {
		kind      string
		own, want remedy.Remedy
	}{
		"none":                    {TypeApplyCluster, "", "fix the cause and " + again},
		"it leads back":           {TypeApplyCluster, remedy.Status("demo"), "fix the cause and " + again},
		"the run has ended":       {TypeApplyCluster, remedy.Cancel("demo"), "fix the cause and " + again},
		"it removes the cause":    {TypeApplyCluster, remedy.Replace("demo", "a"), "as the error says: ichor replace demo a; then " + again},
		"another program":         {TypeDeleteCluster, "aws delete it", "as the error says: aws delete it; then run again: ichor delete demo"},
		"it continues the run":    {TypeRotateSecrets, remedy.ContinueRotation("demo", "talos-ca"), "as the error says: ichor rotate demo talos-ca"},
		"it takes its place":      {TypeRestoreCluster, remedy.Replace("demo", "a"), "as the error says: ichor replace demo a"},
		"a type of a later Ichor": {"Later", remedy.Backup("demo"), "as the error says: ichor backup demo"},
	} {
		if got := AdviceAfter(tc.kind, "demo", tc.own); got != tc.want {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}
