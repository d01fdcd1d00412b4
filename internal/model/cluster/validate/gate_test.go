package validate_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
)

func TestCheckPrometheusGates(t *testing.T) {
	const service, central, rest = "service: monitoring/prom:9090", "url: https://prom.example.com", ", query: up, min: 0"
	for fields, want := range map[string]string{
		service + rest: "",
		"service: mimir/gateway:http/prometheus/" + rest:                                          "",
		central + "/CLUSTER_NAME/, token: 'kube:a/b#c', query: 'a < 1 and b > 2', min: 1, max: 1": "",
		rest[2:]:                                                                 ": needs service",
		service + ", " + central + rest:                                          ": has both service and url",
		"service: prom:9090" + rest:                                              ".service: must be NAMESPACE/NAME:PORT",
		"service: monitoring/prom" + rest:                                        ".service: must be NAMESPACE/NAME:PORT",
		service + "/../x" + rest:                                                 ".service: must be NAMESPACE/NAME:PORT",
		"url: prom.example.com" + rest:                                           ".url: must be an http or https URL",
		"url: https://a:hunter2@p.test" + rest:                                   ".url: must not contain credentials",
		central + "/api/v1/query" + rest:                                         ".url: must end before /api/v1/query",
		"url: 'https://p.test?t=hunter2'" + rest:                                 ".url: must end before /api/v1/query",
		central + ", token: hunter2" + rest:                                      ".token: is not a reference",
		central + ", token: file:hunter2" + rest:                                 ".token: is not a reference",
		service + ", token: env:TOKEN" + rest:                                    ".token: cannot be sent through",
		service + ", query: ' ', max: 0":                                         ".query: is required",
		service + ", query: up":                                                  ": needs min or max",
		service + rest + ", max: -1":                                             ".min: is greater than max",
		service + ", max: 0, query: " + strings.Repeat("a", validate.MaxQuery+1): ".query: has 2049 bytes; the limit is 2048",
	} {
		var s cluster.UpgradeStrategy
		if _, err := decode.Into([]byte("gates: [{name: g, prometheus: {"+fields+"}}]"), &s); err != nil {
			t.Fatalf("%s: %v", fields, err)
		}
		got := validate.Gates("gates", s.Gates)
		if want == "" && len(got) > 0 || want != "" && (len(got) != 1 || !strings.HasPrefix(got.Error(), "gates[0].prometheus"+want)) ||
			strings.Contains(got.Error(), "hunter2") {
			t.Errorf("%.100s: %v\nwant %s", fields, got, want)
		}
	}
	if got := validate.Gates("gates", []cluster.Gate{{Name: "g", URL: "https://p.test", Prometheus: &cluster.PrometheusGate{}}}); len(got) != 1 ||
		got[0].Field != "gates[0]" {
		t.Errorf("two kinds: %v", got)
	}
}

// Older releases know no time zone, and read a start only if it is a time of day. So the JSON must have the zone there.
func TestJSONOfWindows(t *testing.T) {
	for zone, want := range map[string]string{
		"":              `{"start":"22:00","length":"1ns"}`,
		"Europe/Zurich": `{"start":"22:00 Europe/Zurich","length":"1ns"}`,
	} {
		w := cluster.Window{Start: "22:00", Length: 1, TimeZone: zone}
		if text, err := json.Marshal(w); err != nil || string(text) != want {
			t.Errorf("%s, %v, want %s", text, err, want)
		}
		for _, text := range []string{want, `{"start":"22:00","length":"1ns","timeZone":"` + zone + `"}`} {
			var strict cluster.Window
			lenient := cluster.Window{TimeZone: "Asia/Tokyo"}
			if _, err := decode.Into([]byte(text), &strict); err != nil || json.Unmarshal([]byte(text), &lenient) != nil {
				t.Fatalf("%s: %v", text, err)
			}
			if diff := cmp.Diff([]cluster.Window{w, w}, []cluster.Window{strict, lenient}); diff != "" {
				t.Errorf("%s:\n%s", text, diff)
			}
		}
	}
}
