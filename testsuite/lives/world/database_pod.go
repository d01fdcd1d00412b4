package world

import (
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// MissingTag is that of an image of kine which no registry has.
const MissingTag = "missing"

// kinePods returns the mirror pod of kine, if the node has one.
func (n *nodeObject) kinePods() []live.SystemPod {
	if n.config.kine == nil {
		return nil
	}
	pod := n.config.kinePod
	if pod.Lacks, pod.Started = n.Reason, n.started; strings.HasSuffix(n.config.kine.Image, MissingTag) {
		pod.Lacks = "is not ready (ImagePullBackOff)"
	}
	return []live.SystemPod{pod}
}
