package adapter

import (
	"testing"
	"testing/fstest"
)

func TestBasesDigest(t *testing.T) {
	const head = "apiVersion: ichor.dev/v1alpha1\nkind: "
	own := []byte(head + "Cluster\nmetadata: {name: a}\nbases: [bases/all.yaml]\nspec: {talos: {patches: [{file: own.yaml}]}}\n")
	files := fstest.MapFS{
		"bases/all.yaml":   {Data: []byte(head + "ClusterBase\nspec: {talos: {patches: [{file: patch.yaml}]}, addons: [{name: a, chart: {file: a.tgz}}]}\n")},
		"bases/patch.yaml": {}, "bases/a.tgz": {}, "own.yaml": {},
	}
	for name, f := range files {
		before := basesDigest(files, own)
		if f.Data = append(f.Data, "# edited\n"...); (basesDigest(files, own) == before) != (name == "own.yaml") {
			t.Errorf("an edit of %s is misjudged", name)
		}
	}
}
