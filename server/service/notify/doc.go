// Package notify carries the notifications of LISTEN and NOTIFY to the listeners on all nodes.
//
//	Session ─▶ Hub ─call─▶ broker, on the manager ─stream─▶ Hub ─▶ Session ─▶ client
//
// Every node has one Hub, which is attached to the broker by a link. The broker gives all
// notifications one order and sends each to the nodes that listen on its channel. The manager's own
// hub uses method calls for its link, so a single node makes no RPC.
//
// # Lost notifications
//
// Nothing is stored. Instead, a listener that may have missed a notification is disconnected, and
// its client does what it would do after a restart of PostgreSQL. That happens:
//
//   - to the listeners of a node whose link ends, because the manager changed, the connection
//     broke, or the node fell more than maxLinkBytes behind;
//   - to the listener with the longest backlog when a node's queue exceeds maxQueueBytes;
//   - to all listeners when a commit may have succeeded without its notifications being published,
//     or a manager turns out to have been deposed when its own session published.
//
// To detect the last case, a coordinator declares to the broker that it sends notifications before
// its first such commit, and withdraws the declaration when it shuts down. If its link ends or it
// dies in between, the broker disconnects all listeners. This also makes it safe to publish again
// over a new link after an unknown outcome: no listener that got the first copy is left.
//
// A listener stays in the first and the last case if all its channels catch up (Hub.KeepListeners),
// and it has heard no session on them.
// The hub repeats LISTEN for it, and disconnects it only if there is no link for retryFor.
//
// A new broker knows only the declarations of the hubs that have attached to it. It therefore does
// not notice a coordinator that dies with a commit in flight before its hub has attached.
//
// # Concurrency
//
// A Hub is safe for concurrent use. A Session belongs to its connection. The broker's lock is taken
// before a hub's lock.
//
// # Why nothing is stored
//
// Users' traffic could fill etcd, and a replicated table would add a second group to every commit
// that notifies. Notifications are published after the commit, in the order in which the commits
// began (order.go).
package notify
