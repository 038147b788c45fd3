// Package previous supports make previous, which tests the promise that programs keep working (docs/releases.md).
// The tests are beside those whose files and generators they use:
//
//   - TestEarlierFiles in e2e/logictest runs the logic tests of an earlier release on today's binary.
//   - TestEarlierExamples in e2e/manual does so with the examples of its manual.
//   - TestEarlierBinary in e2e/differential runs generated statements on both binaries.
//   - TestEarlierCosts there compares the CPU time, temporary files and memory of large queries, on data where shortcuts lose.
//   - TestEarlierPairs there counts the errors of transactions that are interleaved with maintenance and background jobs.
//
// A statement that now fails, answers otherwise or costs several times as much fails its test, unless
// corrected.txt names it.
package previous
