package plan

import "testing"

func TestDisruptionRules(t *testing.T) {
	for _, rule := range DisruptionRules() {
		if got := rule.Reason.Limits(); got != rule.DisruptionLimits {
			t.Errorf("%s has two rules: %+v and %+v", rule.Reason, got, rule.DisruptionLimits)
		}
		if (rule.Window || rule.Approval) && !rule.Pause {
			t.Errorf("%s waits, but cannot be paused; the wait for a window includes that for a resume", rule.Reason)
		}
	}
	all := DisruptionLimits{Pause: true, Window: true, Approval: true, Budgets: true, LocalVolumes: true}
	for _, unknown := range []DisruptionReason{"", "of a newer release"} {
		if got := unknown.Limits(); got != all {
			t.Errorf("%q is bound only by %+v", unknown, got)
		}
	}
}
