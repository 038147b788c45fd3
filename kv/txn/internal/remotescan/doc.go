// Package remotescan reads rows from the nodes that lead their groups, and serves such reads for
// other nodes. A node in that second role is called a site.
//
// A Statement is the coordinator's side. It plans where a scan has to read (plan.go), and leaves the
// scan to package localscan if this node leads all of its groups, or may read their followers (follower.go). There are five kinds of request:
//
//	site.scan         streams the rows of a Spec, or their locators   scan.go, serve.go
//	site.fetch        returns the rows of a list of locators          fetch.go
//	site.lock-fetch   locks rows and fetches them                     prefetch.go
//	site.probe        returns the newest versions of store keys       probe.go
//	site.lock-row     locks a row and returns its newest version      lock.go
//
// All but the last have a read.Point. A scan also brings the transaction's uncommitted writes. The site
// makes a Visit of them, which can do nothing but scan. Statement.AtSites lets the executor run parts
// of a plan over a Visit in the same way.
//
// The messages are part of the protocol between releases. A change needs a new cluster level.
package remotescan
