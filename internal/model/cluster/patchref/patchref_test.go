package patchref

import (
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
	"pgregory.net/rapid"
)

func TestFind(t *testing.T) {
	const registry, extension = "{kind: RegistryAuthConfig, name: r, ", "{kind: ExtensionServiceConfig, name: e, "
	for patch, want := range map[string]string{
		registry + "username: robot, password: 'env:PASSWORD'}":                            "env:PASSWORD",
		registry + "password: 'file:token.txt'}":                                           "file:token.txt",
		registry + "username: &name 'kube:a/b#c', password: *name}":                        "kube:a/b#c",
		registry + "password: 'an env:PASSWORD'}":                                          "",
		extension + "environment: ['A=env:KEY', 'TAGS=env:prod', 'DB=file:///data']}":      "env:KEY",
		extension + "configFiles: [{content: 'store:secrets/nebula', mountPath: /a}]}":     "store:secrets/nebula",
		"machine: {registries: {config: {'r.example.com': {auth: {password: 'env:P'}}}}}":  "env:P",
		"machine: {nodeAnnotations: {tags: 'env:PROD'}}":                                   "",
		"{kind: VolumeConfig, encryption: {keys: [{static: {passphrase: 'env:PHRASE'}}]}}": "misplaced",
		"{kind: RegistryAuthConfig, name: &a 'env:PASSWORD', password: *a}":                "misplaced",
		"password: [env:A": "",
	} {
		var got []string
		for _, use := range Find([]byte(patch)) {
			if got = append(got, use.Ref); use.Ref == "" {
				got[len(got)-1] = "misplaced"
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s has %q, want %q", patch, got, want)
		}
	}
}

// Whatever a value has, it stays the text of its own field, and comes back from a node's config.
func TestValuesStayText(t *testing.T) {
	patch := []byte("kind: ExtensionServiceConfig\nenvironment:\n  - KEY=env:KEY\n  - OLD=env:UNLISTED\nconfigFiles:\n  - content: env:KEY\n")
	listed := []string{"env:KEY"}
	rapid.Check(t, func(t *rapid.T) {
		value := rapid.OneOf(rapid.String(), rapid.SampledFrom([]string{"true", "a\n---\nkind: Other\n", "*a", " # b\r\n"})).Draw(t, "value")
		out, err := Replace(patch, listed, map[string]string{"env:KEY": value})
		var got struct {
			Environment []string
			Files       []struct{ Content string } `yaml:"configFiles"`
		}
		if err != nil || yaml.Unmarshal(out, &got) != nil || got.Environment[0] != "KEY="+strings.TrimSpace(value) ||
			got.Environment[1] != "OLD=env:UNLISTED" || got.Files[0].Content != value {
			t.Fatalf("%v:\n%s", err, out)
		}
		outline, _ := Replace(patch, listed, nil)
		learned := map[string]string{}
		if Learn(learned, listed, outline, out); learned["env:KEY"] != value {
			t.Fatalf("learned %q", learned)
		}
	})
	if _, err := Replace(patch, listed, map[string]string{}); err == nil {
		t.Error("a reference without a value passes")
	}
}
