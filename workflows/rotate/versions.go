package rotate

// The change ids of the version gates, each with what the new side does. Histories hold them, so they never change.
// They stay for rotations of 7630e8e9, which are not taken over: started again, one could replace a secret twice, and end the
// credentials that people have just got.
const (
	// changeBackUp ends a rotation with a backup instead of a snapshot.
	changeBackUp = "rotate-then-back-up"
	// changeRevoke removes the old secret from the objects of the cluster after the last step.
	changeRevoke = "rotate-then-revoke"
	// changeOneFirst changes one node alone, and then a quarter of the workers at a time.
	changeOneFirst = "rotate-one-node-first"
	// changeTiers restarts the agents of the network, then DNS, and then the other clients of the API.
	changeTiers = "rotate-restarts-in-tiers"
	// changeOtherNodes looks for Nodes that are no member of a group before the first change.
	changeOtherNodes = "rotate-finds-other-nodes"
)
