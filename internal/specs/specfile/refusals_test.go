package specfile

import (
	"strings"
	"testing"
)

// Each setting works on Talos 1.13 and not on 1.14. What the refusal names works on both.
func TestSettingsThatTheNextTalosRefuses(t *testing.T) {
	const upgraded = newTalos + ", contract: v1.13"
	manager := func(args string) string { return "cluster: {controllerManager: {extraArgs: {" + args + "}}}" }
	for _, tc := range []struct{ patch, advice, corrected string }{
		{manager("node-cidr-mask-size: '25'"), "use the flag node-cidr-mask-size-ipv4 instead", manager("node-cidr-mask-size-ipv4: '25'")},
		{etcdWith("experimental-compaction-batch-limit: '500'"), "use the flag compaction-batch-limit instead", etcdWith("compaction-batch-limit: '500'")},
		{etcdWith("tls-max-version: TLS1.2"), "write TLS1.3", etcdWith("tls-max-version: TLS1.3")},
	} {
		t.Run(tc.patch, func(t *testing.T) {
			t.Parallel()
			before, after := patchedSpec(oldTalos, planes, tc.patch), patchedSpec(upgraded, planes, tc.patch)
			problems, _ := verdict(t, Reader{}, before)
			wantReasons(t, problems)
			problems, _ = verdict(t, withCluster(t, before), after)
			wantReasons(t, problems, tc.advice)
			wantReasons(t, problems, "spec.controlPlane.patches[0] (line ")
			problems, _ = verdict(t, Reader{}, patchedSpec(oldTalos, planes, tc.corrected))
			wantReasons(t, problems)

			// An earlier release has upgraded with it. That cluster can be scaled, and corrected.
			stored := withCluster(t, after)
			problems, warnings := verdict(t, stored, strings.Replace(after, workers, "max: 4", 1))
			wantReasons(t, problems)
			wantReasons(t, warnings, "the cluster has it already")
			problems, warnings = verdict(t, stored, patchedSpec(upgraded, planes, tc.corrected))
			wantReasons(t, append(problems, warnings...))
		})
	}
}

func TestAnImageOfEtcdHasToReadTheData(t *testing.T) {
	image := func(version string) string {
		return "cluster: {etcd: {image: 'mirror.example.com/etcd:" + version + "'}}"
	}
	for _, tc := range []struct{ has, wants, refused string }{
		{"debug: true", "v3.6.12", "cannot read the cluster's data of version 3.7"},
		{"debug: true", "v3.7.3", ""},
		{image("v3.7.1"), "v3.6.12", "cannot read the cluster's data of version 3.7"},
		{image("v3.6.12"), "v3.6.14", ""},
		{image("v3.6.12"), "v3.7.1", ""},
		{image("v3.6.12"), "v3.8.0", "give cluster.etcd.image a version 3.7 first"},
	} {
		t.Run(tc.has+" to "+tc.wants, func(t *testing.T) {
			t.Parallel()
			text, want := patchedSpec(newTalos, planes, image(tc.wants)), []string{tc.refused}
			if tc.refused == "" {
				want = nil
			}
			r := withCluster(t, patchedSpec(newTalos, planes, tc.has))
			problems, _ := verdict(t, r, text)
			wantReasons(t, problems, want...)

			// The same as the input of a workflow, whose document is in the store, too.
			l, _ := Reader{}.Read(t.Context(), []byte(text))
			r.Stored = withCluster(t, patchedSpec(newTalos, planes, tc.has, image(tc.wants))).Stored
			ifNew, err := r.NewProblems(t.Context(), l.WithDigests())
			if err != nil {
				t.Fatal(err)
			}
			wantReasons(t, ifNew, want...)
		})
	}
}
