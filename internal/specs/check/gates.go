package check

import (
	"net/http"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/gatecel"
)

// Gates finds the gates that have a valid form and can be evaluated on no cluster. field is the path of the list.
func Gates(field string, gates []cluster.Gate) (out input.Problems) {
	for i, g := range gates {
		if g.Expression != "" {
			if _, err := gatecel.Compile(g.Expression); err != nil {
				out.Add(at(field, i)+".expression", "%v", err)
			}
		}
		if _, err := labels.Parse(g.Selector); err != nil {
			out.Add(at(field, i)+".selector", "must be a label selector, for example app=shop,tier!=cache")
		} else if g.Selector != "" && g.ObjectName != "" {
			out.Add(at(field, i)+".selector", "cannot be combined with objectName; remove one")
		}
		if g.Status >= http.StatusContinue && g.Status < http.StatusOK {
			out.Add(at(field, i)+".status", "must be the status of a final response, from 200 to 599")
		}
	}
	return out
}

// GatesOf is Gates for those of a spec. They are ProblemsIfNew.
func GatesOf(s cluster.Spec) input.Problems {
	if s.Updates == nil {
		return nil
	}
	return Gates("spec.updates.gates", s.Updates.Gates)
}
