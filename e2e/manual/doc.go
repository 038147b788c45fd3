// Package manual tests the manual: README.md and the pages under docs/. It exports nothing.
//
// Each page gets its own in-memory node. The page's code blocks of language "sql" run in order, each
// in a new psql session that starts in the repository's root. A block must succeed, unless a block
// of language "output" follows it directly. In that case, what psql prints must equal the output
// block, including any errors and notices. Command tags such as "INSERT 0 1" are left out.
//
// To fill in or update the output blocks, run the following and review the difference:
//
//	go test ./e2e/manual -run TestExamples -record
//
// Other tests check that links resolve, that README.md lists every page, and that the manual
// lists every flag, table option and administrative function.
package manual
