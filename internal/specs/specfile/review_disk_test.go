package specfile

import (
	"strings"
	"testing"
)

// The default disk has 51200 MiB. Talos' other partitions take 4205 of them with two boot loaders, and 2204 with one.
func TestEphemeralFitsBesideTalosPartitions(t *testing.T) {
	withVolume := func(at, provisioning string) string {
		return patchedSpec(oldTalos, at, document("VolumeConfig", "name: EPHEMERAL, provisioning: {"+provisioning+"}"))
	}
	schematic := func(text string) string {
		return strings.Replace(text, workers, workers+", schematic: "+strings.Repeat("a", 64), 1)
	}
	onAWS := func(flavor, text string) string {
		return strings.NewReplacer("cloudscale, zone: lpg1", "aws, zone: eu-central-1a", "flex-4-2", "t3.medium", "flex-8-4", flavor).Replace(text)
	}
	for name, tc := range map[string]struct{ text, refused, warned string }{
		"all that is left":    {text: withVolume(workers, "minSize: 46995MiB")},
		"one MiB more":        {text: withVolume(workers, "minSize: 46996MiB"), refused: "take 4205 MiB"},
		"control plane":       {text: withVolume(planes, "minSize: 48GiB"), refused: "take 4205 MiB"},
		"the system disk":     {text: withVolume(workers, "minSize: 48GiB, diskSelector: {match: system_disk}"), refused: "take 4205 MiB"},
		"another disk":        {text: withVolume(workers, "minSize: 80GiB, diskSelector: {match: '!system_disk'}"), refused: "raise diskGiB"},
		"schematic, perhaps":  {text: schematic(withVolume(workers, "minSize: 47GiB")), warned: "single boot loader"},
		"schematic, never":    {text: schematic(withVolume(workers, "minSize: 48GiB")), refused: "take 2204 MiB"},
		"amd64 on AWS":        {text: onAWS("m6i.large", withVolume(workers, "minSize: 47GiB")), refused: "take 4205 MiB"},
		"arm64":               {text: onAWS("m7g.large", withVolume(workers, "minSize: 48996MiB"))},
		"arm64, one MiB more": {text: onAWS("m7g.large", withVolume(workers, "minSize: 48997MiB")), refused: "take 2204 MiB"},
	} {
		t.Run(name, func(t *testing.T) {
			problems, warnings := verdict(t, Reader{}, tc.text)
			wantReasons(t, problems, oneOrNone(tc.refused)...)
			wantReasons(t, warnings, oneOrNone(tc.warned)...)
		})
	}

	text := withVolume(workers, "minSize: 48GiB")
	problems, warnings := verdict(t, withCluster(t, text), strings.Replace(text, workers, "max: 4", 1))
	wantReasons(t, problems)
	wantReasons(t, warnings, "the cluster has it already")
}

func oneOrNone(reason string) []string {
	if reason == "" {
		return nil
	}
	return []string{reason}
}
