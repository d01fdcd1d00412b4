package replay

import (
	"reflect"
	"testing"

	"github.com/ichor-project/ichor/workflows/runbook"
)

// A run that has scheduled an activity stops if the next worker lacks it.
func TestActivitiesOfHistoriesAreRegistered(t *testing.T) {
	known := map[string]bool{}
	for field := range reflect.TypeFor[runbook.Activities]().Fields() {
		for method := range field.Type.Methods() {
			known[method.Name] = true
		}
	}
	for _, h := range histories(t) {
		for _, e := range h.GetEvents() {
			if name := e.GetActivityTaskScheduledEventAttributes().GetActivityType().GetName(); name != "" && !known[name] {
				t.Errorf("%s names the activity %s, which the worker no longer registers", h.name, name)
			}
		}
	}
}
