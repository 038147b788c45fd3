package cluster

// LevelNodeLoads lets the manager ask the nodes how busy their cores are. An earlier release lacks the call.
const LevelNodeLoads = 16
