package plancmd

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/preview"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

// planWith returns a plan with all parts, which has a text wherever users can put one.
func planWith(text string) Plan {
	three := 3
	field := func(name string, effect plan.Effect, note string) plan.FieldChange {
		return plan.FieldChange{SettingChange: plan.SettingChange{Field: name, From: "old", To: text}, Effect: effect, Machines: &three, Note: note}
	}
	p := Plan{
		Cluster: "demo", Digest: "0123456789abcdef", Exists: cluster.PhaseReady, Verdict: "the cluster exists with another spec: " + text,
		Preview: preview.Preview{
			Changes: []plan.FieldChange{
				field("spec.nodeGroups[general].labels", plan.EffectConfig, ""), field("spec.nodeGroups[general].flavor", plan.EffectReplace, ""),
				field("spec.cloud.zone", plan.EffectRefused, text),
			},
			Configs: []live.GroupConfig{
				{Group: cluster.ControlPlaneGroup, Reboots: true, Changes: []live.ConfigChange{
					{Path: text, From: "1", To: text, Effect: live.ConfigReboot},
				}},
				{Group: text, Changes: []live.ConfigChange{{Path: "machine.type", From: text, Patch: "spec.patches[0]", Refusal: text}}},
			},
		},
		Addons: []live.ObjectChange{
			{Kind: "Service", Name: text, Change: live.ChangeCreated},
			{Kind: "Role", Name: text, Change: live.ChangeDeleted},
			{Kind: "Namespace", Name: text, Change: live.ChangeLeft},
			{Kind: "Deployment", Name: text, Change: live.ChangeChanged, Fields: slices.Repeat([]string{text}, foldedLines)},
		},
		Removed: []string{"ConfigMap " + text},
		SpecReview: SpecReview{
			NotAsked: text, Lacks: []cloud.AccountProblem{{Problem: text, Remedy: remedy.Remedy(text), Later: true}},
			Warnings: []plan.Refusal{{Field: "spec.network", Reason: text}},
		},
	}
	s := &p.Wanted.Spec
	s.Cloud.Provider, s.Cloud.Zone, s.OnFailure = "cloudscale", text, "keep"
	s.Talos.Version, s.Talos.Contract, s.Kubernetes.Version = "v1.13.0", "v1.13", "v1.35.2"
	return p
}

func markdownOf(t *testing.T, p Plan) string {
	t.Helper()
	var out strings.Builder
	if err := p.printMarkdown(&out); err != nil {
		t.Fatal(err)
	}
	if out.Len() >= 65536 || !utf8.ValidString(out.String()) {
		t.Errorf("%d bytes, or no UTF-8", out.Len())
	}
	return out.String()
}

func TestPlanAsMarkdown(t *testing.T) {
	opstest.Golden(t, "plan-markdown.golden", markdownOf(t, planWith("example")))
}

func TestMarkdownKeepsTextInCodeBlocks(t *testing.T) {
	const markup = "canary | @canary #1 <img src=canary> </details> [canary](https://canary.example) `canary`"
	ends := regexp.MustCompile("^ {0,3}```+[ \t]*$") // a closing fence of CommonMark
	for _, text := range []string{
		markup, "```", "\n```\n" + markup, "\r```\r" + markup, "\n   ````\t\n" + markup, "\n~~~\n\x1b\u2028\xff" + markup,
		"\n" + strings.Repeat("`", 70000) + "\n" + markup, strings.Repeat("\n```\n"+markup, 2000),
	} {
		p := planWith(text)
		p.Cluster, p.Create = "a`\n@b", []planned{{Name: text, Detail: text}}
		summary, rest, _ := strings.Cut(markdownOf(t, p), "\n")
		if summary != "### Plan for `a' @b`: refused; 1 warning" {
			t.Errorf("%.40q: the summary is %q", text, summary)
		}
		inside := false
		for line := range strings.FieldsFuncSeq(rest, func(r rune) bool { return r == '\n' || r == '\r' }) {
			switch {
			case inside:
				inside = !ends.MatchString(line)
			case line == "```" || line == "```diff":
				inside = true
			case strings.Contains(line, "canary") || strings.Contains(line, "```"):
				t.Fatalf("%.40q: outside of a block: %.100q", text, line)
			}
		}
		if inside {
			t.Errorf("%.40q: a block does not end", text)
		}
	}
}

func TestMarkdownShortensTheLongestParts(t *testing.T) {
	p := planWith("example")
	p.Removed = slices.Repeat([]string{"ConfigMap größe"}, 10000)
	p.Configs[0].Changes[0].To = strings.Repeat("ö", 100000)
	opstest.WantText(t, markdownOf(t, p), "of 10026 lines. `ichor plan -o json` has all", "ö … (the rest of this line is left out)", "manages them: 10000",
		"machine.type (refused)", "spec.network: example")
}
