// Package rescue restarts the groups that have lost their majority for good, while the rest of the
// cluster runs. It needs the metadata store and the system group. Only an operator starts it, because
// the writes that only the lost nodes had are given up. Package server/node/recovery repairs the tables afterwards.
//
// # The protocol
//
//	   step     where      effect
//	1  ban      etcd       the dead nodes are banned (package live), and the oracle announces that
//	2  survey   survivors  each waits until it knows of the bans, and then describes its log
//	3  record   etcd       the best survivor becomes the only voter; this is the commit point
//	4  restart  survivor   it applies its whole log, and commits the new members by itself
//	5  refill   manager    the ordinary repair adds replicas
//
// The survivor's node carries out step 4 from the record alone, also after a crash. A group without a
// survivor starts empty.
//
// # Invariants
//
// A node that was given up may only have been cut off. Two of them are still a majority of their old group.
//
//   - G1: a banned node has no coordinator, and as a leader it commits nothing.
//   - G2: a node that knows of a ban sends no requests for groups to the banned node, and ignores its
//     Raft messages. The survivors' logs therefore gain no commits after the survey.
//   - G3: only a group whose survivors cannot elect a leader is rescued, and only when all have answered.
//   - G4: the group restarts from the most recent surviving log, including the entries that are not known
//     to be committed. It keeps every acknowledged write that any survivor has. A replica that has
//     stopped because of damage is no survivor.
//   - G5: of concurrent rescues, one is recorded.
//   - G6: before the group serves, it has exactly the shards that the metadata gives it, besides those of
//     recorded moves.
//   - G7: a group is not rescued if its survivor is behind the switch of a recorded move. Finishing that
//     move could delete the only whole copy of its shards.
//   - G8: the record is announced before the group serves. So every later commit is checked against its
//     list of the tables that refuse writes until their unique keys have been verified.
package rescue
