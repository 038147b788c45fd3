// Package fragment runs parts of a plan on the nodes that lead the shards they read.
//
// The node that a client is connected to is the coordinator of its statements. A node that leads
// shards of a scan is a site. A fragment is one scan and the operators above it that a site can run
// on its own rows alone: filters, projections, joins with a small right side, and at the top a
// partial aggregate, a top-n, a LIMIT or a DISTINCT ON. The coordinator combines the sites' results.
// A fragment may also be a window over time pieces; see package piece.
//
// Plans know nothing of nodes. Find tells from the shape of a plan where it could be split, and the
// executor decides when the plan is opened, because only then are the shards and the sizes of the
// joins' right sides known. A scan that is not pushed down fetches raw columns, which is correct
// for every plan.
//
// # Protocol
//
// A fragment is one stream of package wire:
//
//	coordinator → site   the request: plan, parameters, times, settings, and what to read
//	coordinator → site   the rows of the joins' right sides, as blocks of the column stream
//	site → coordinator   opened: the site has its snapshot and needs no leadership any more
//	site → coordinator   rows and notices
//	site → coordinator   end: the number of messages, and the operators' statistics if they were asked for
//
// An error ends the stream in place of the end message. A failure before "opened" is retried at the
// new leaders. After that, a stream that stops without its end message fails the statement with
// txn.ErrLost, so a result never lacks the rows of a site. Closing the stream cancels the fragment.
//
// The transport's flow control stops a site that sends faster than the coordinator reads. The
// coordinator can also ask for a paced fragment, which waits for a reply after each message of
// rows. That keeps an ordered scan from reading far ahead of a consumer that may want only a few
// rows, and lets EXPLAIN ANALYZE collect the statistics of a fragment that it stops early.
//
// A caller that expects few rows marks its context with wire.Brief. Waking goroutines would then take
// longer than the rows do. So the site leaves out "opened", does not flush its rows by the clock, and
// sends the last rows together with "end". The coordinator reads the sites one after the other.
//
// # Limits
//
//   - The right sides of a fragment's joins have at most MaxSideBytes in all.
//   - A fragment's memory and temporary files count against the site's budgets, under the limits of
//     the statement's session. These limits apply to each site separately.
//   - A fragment never waits for other fragments, because two statements could then wait for each
//     other on different sites.
//   - A site keeps the plans of fragments without joins, and their operators, in a PlanCache.
//   - The coordinator holds at most two messages of each site, in addition to the transport's window.
package fragment
