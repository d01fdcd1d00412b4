package helm

import (
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// changeLog collects what an action does to objects, or would do in a dry run.
type changeLog struct {
	// dryRun is also set while an action only renders a revision.
	dryRun  bool
	changes []live.ObjectChange
}

func (l *changeLog) note(obj *unstructured.Unstructured, change, why string) {
	c := kube.ChangeOf(obj)
	c.Change, c.Why = change, why
	l.changes = append(l.changes, c)
}
