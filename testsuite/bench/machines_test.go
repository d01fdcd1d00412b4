package main

import (
	"strings"
	"testing"
	"time"
)

func TestOwnMachinesText(t *testing.T) {
	const sec = time.Second
	created := poolCreation{ControlPlanes: 3, Workers: 2, Took: 220 * sec, CriticalPath: 200 * sec}
	created.Times.Install = 7 * sec
	text := poolsText([]poolCreation{created}) + importsText([][]importCost{
		{{Nodes: 2, Processor: 9 * sec}, {Processor: sec}, {Processor: 2 * sec}},
		{{Nodes: 20, Processor: 5 * sec, Allocated: 3e6}},
	})
	for _, want := range []string{
		"install Talos (7s)", "| What | 3 control planes, 2 workers |", "| – **ratio** | **1.10** |",
		"| What | 2 nodes | 20 nodes |", "| CPU time | 2.00 s | 5.00 s |\n| – **ratio to the first size** | **1.0** | **2.5** |", " | 3 MB |",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the text lacks %q:\n%s", want, text)
		}
	}
}
