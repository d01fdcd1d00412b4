package cluster

import "time"

// NodeBaseline says how a node was before an operation disturbed it.
type NodeBaseline struct {
	Node  NodeAddress `json:"node"`
	Group string      `json:"group"`
	// Of is the kind of that operation. A node's next turn in one of the same kind is compared with this baseline, too.
	Of TurnKind `json:"of,omitempty"`
	// Faults name what was wrong with it, and Opened the volumes and links that worked.
	Faults []string `json:"faults,omitempty"`
	Opened []string `json:"opened,omitempty"`
	// Replaced is when its replacement was requested, and Successor the name of that if it is known. Once the new machine is found, it is the
	// Node, and Predecessor is the machine id of the old one.
	Replaced    time.Time `json:"replaced,omitzero"`
	Successor   string    `json:"successor,omitempty"`
	Predecessor string    `json:"predecessor,omitempty"`
}

// TurnKind is a kind of operation that disturbs nodes.
type TurnKind string

// Kinds of turns. A revert and a rotation must be able to finish beside what a change has broken.
const (
	TurnOfChange   TurnKind = ""
	TurnOfRevert   TurnKind = "revert"
	TurnOfRotation TurnKind = "rotation"
)

// NodeFault is something that is wrong with a Ready node, or not known of it.
type NodeFault struct {
	// ID is one word, and the same for all nodes of a group that have this fault.
	ID      string `json:"id"`
	Unknown bool   `json:"unknown,omitempty"`
	// Message names the node, and ends with the remedy.
	Message string `json:"message"`
}
