package api

import (
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

const (
	// TypeSendNotices sends the messages about a cluster to its receivers. It runs under cluster.NoticesID while there is
	// something to tell, or under any other id to send a test message.
	TypeSendNotices = "SendNotices"
	// SignalNotices gives it all notices about one subject (NoticesUpdate).
	SignalNotices = "notices"
	// SubjectBackups is the subject of notices about backups.
	SubjectBackups = "backups"
	// SubjectVersions is the subject of the notice that a cluster is behind.
	SubjectVersions = "versions"
)

// NoticesUpdate is the message of SignalNotices.
type NoticesUpdate = plan.NoticesUpdate

// SendNoticesInput names a cluster.
type SendNoticesInput struct {
	Cluster string `json:"cluster"`
	// Test sends one test message to each receiver, and returns what became of it.
	Test bool `json:"test,omitempty"`
	// State is carried through continue-as-new only.
	State *SendNoticesState `json:"state,omitempty"`
}

// SendNoticesState is what people know, and what they do not.
type SendNoticesState struct {
	plan.Notices
	// Run identifies all notices of this workflow, together with their numbers.
	Run string `json:"run"`
	// To are the last known receivers.
	To []cluster.Receiver `json:"to,omitempty"`
}

// SendNoticesResult says what became of a test message.
type SendNoticesResult struct {
	Sent []SentNotice `json:"sent,omitempty"`
	// Message is for people.
	Message string `json:"message,omitempty"`
}

// SentNotice is a receiver, and why it did not accept a message; empty if it did.
type SentNotice struct {
	Receiver cluster.Receiver `json:"receiver"`
	Problem  string           `json:"problem,omitempty"`
}

// NoticeMessage is a message to a receiver.
type NoticeMessage = wire.NoticeMessage
