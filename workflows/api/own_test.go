package api

import (
	"encoding/json"
	"testing"

	"go.temporal.io/sdk/converter"
)

// The checksum is written out, since other releases compute it too.
func TestMarkIsBoundToTheNamesOfFields(t *testing.T) {
	const mark = `"fromIchor":"fa360f03"`
	for text, taken := range map[string]bool{
		`{` + mark + `,"cluster":{"name":"a"},"newer":[{"a":1}]}`:               true,
		`{"newer": [{"a":2}, {"a":3}], "cluster": {"name":"b"}, ` + mark + `}`:  true,
		`{` + mark + `,"cluster":{"name":"a"},"newer":[{"a":1}],"dryRun":true}`: false,
		`{` + mark + `,"cluster":{"name":"a","uuid":"u"},"newer":[{"a":1}]}`:    false,
		`{` + mark + `,"cluster":{"name":"a"},"reason":"known"}`:                true,
		`{"fromIchor":true,"reason":"known"}`:                                   true,
		`{"fromIchor":true,"dryRun":true}`:                                      false,
		`{"fromIchor":{},"dryRun":true}`:                                        false,
	} {
		payload, err := converter.GetDefaultDataConverter().ToPayload(json.RawMessage(text))
		if err != nil {
			t.Fatal(err)
		}
		if _, problem := Decode[EndGroup](converter.NewRawValue(payload), false); (problem == "") != taken {
			t.Errorf("%s: the problem is %q", text, problem)
		}
	}
}
