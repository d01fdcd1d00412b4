package wire

import (
	"github.com/ichor-project/ichor/internal/model/plan"
)

// NoticeMessage is the beginning or the end of a notice, for one receiver.
type NoticeMessage struct {
	Cluster string `json:"cluster"`
	// ID is that of the notice: the run that sends the messages and the notice's number in it. The message about the end has
	// the same one.
	ID string `json:"id"`
	plan.TrackedNotice
}
