// Package previous supports the comparisons with the previous release. make previous runs TestEarlierExamples in
// e2e/manual, which tests the promise that what its manual shows keeps working (docs/releases.md).
//
// make regressions looks for accidents beyond that promise:
//
//   - TestEarlierBinary in e2e/differential runs generated statements on both binaries.
//   - TestEarlierCosts there compares the CPU time, temporary files and memory of large queries, on data where shortcuts lose.
//   - TestEarlierPairs there counts the errors of transactions that are interleaved with maintenance and background jobs.
//
// A statement that now fails, answers otherwise or costs several times as much fails its test, unless
// corrected.txt names it.
package previous
