package notice

// The change ids of the version gates, each with what the new side does. Histories hold them, so they never change.
// They stay for runs of 7630e8e9, which are not taken over: only the run knows which messages are sent, and which incidents are open.
const (
	// changeWithoutStore sends messages to the last known receivers while the store cannot be read.
	changeWithoutStore = "notices-without-store"
)
