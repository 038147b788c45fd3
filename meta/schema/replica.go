package schema

// ReplicaID returns the ID of a replica that a given generation of its group's descriptor adds on
// a node. Generations only grow, so a group never reuses an ID. The replicas that data format 1
// created have the ID of their node, which is generation 0.
func ReplicaID(generation uint64, node NodeID) uint64 { return generation<<16 | uint64(node) }

// ReplicaNode returns the node that holds a replica, and 0 for replica 0.
func ReplicaNode(replica uint64) NodeID { return NodeID(replica & 0xffff) }

// ReplicaGeneration returns the generation of the descriptor that added a replica.
func ReplicaGeneration(replica uint64) uint64 { return replica >> 16 }
