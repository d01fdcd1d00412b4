package cluster

import (
	"encoding/json"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestDrainRequestsOverrideSingleFields(t *testing.T) {
	recorded := DrainSettings{Force: true, DeleteEmptyDir: new(false), Grace: 5, DeleteLocalVolumes: true}
	for text, want := range map[string]DrainSettings{
		`null`:                     recorded,
		`{}`:                       recorded,
		`{"force": false}`:         {DeleteEmptyDir: new(false), Grace: 5, DeleteLocalVolumes: true},
		`{"deleteEmptyDir": true}`: {Force: true, DeleteEmptyDir: new(true), Grace: 5, DeleteLocalVolumes: true},
		`{"grace": "0s", "deleteLocalVolumes": false}`: {Force: true, DeleteEmptyDir: new(false)},
	} {
		var r *DrainRequest
		if err := json.Unmarshal([]byte(text), &r); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, r.Settings().Over(recorded)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", text, diff)
		}
	}
	if diff := cmp.Diff(DrainSettings{DeleteEmptyDir: new(true)}, new(DrainSettings).Request().Settings().Over(recorded)); diff != "" {
		t.Errorf("complete settings (-want +got):\n%s", diff)
	}
}
