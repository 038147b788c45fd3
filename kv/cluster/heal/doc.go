// Package heal keeps a node with a sick disk from harming its cluster more than a dead node would.
//
// Each node looks after itself, and needs neither its disk nor the manager for that. When it notices a
// fault, it asks its peers how they are, and acts only where they are better off. So a fault that hits
// all nodes alike changes nothing.
//
//	Fault     Sign                                        Remedy
//	full      the disk is nearly full                     hand leaders over, silence the replicas
//	slow      syncs take many times as long as the peers' hand leaders over
//	damaged   a read or the scrubber finds a corrupt file hand leaders over, have replicas rebuilt
//	stalled   a sync does not return                      hand leaders over, silence the replicas
//
// A silent replica drops all Raft messages. It is silent only while the other voters form a working
// majority. Handovers and lost messages are part of Raft's model, so a wrong diagnosis cannot lose data.
//
// A rebuild does delete data, and has two rules. The manager drops a damaged replica only after another
// one has read all its files without an error (meta/placement). The node deletes the replica only after
// its group has dropped it (replica.Host.DiscardDamaged).
//
// A node reports itself as sick until it has been well for a minute, and gets no leaders meanwhile.
package heal
