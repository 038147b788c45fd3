// Package verdict judges the points of a write request, for line protocol, remote write and OTLP alike.
//
// Each point is stored, rejected for good, or left for its sender to send again. A sender drops a whole
// request after a rejection, so a writer must store every other point first. Of tells these cases apart by
// the error of a statement, and Sift finds the rows that have caused it.
package verdict
