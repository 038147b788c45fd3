package cluster

// An earlier release lacks the calls of these.
const (
	// LevelNodeLoads lets the manager ask the nodes how busy their cores are.
	LevelNodeLoads = 16
	// LevelForwarding lets a node forward a statement to the leader of its rows.
	LevelForwarding = 16
)
