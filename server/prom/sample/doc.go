// Package sample decodes Prometheus remote write 1.0 and 2.0 and OTLP into one form, a Batch of
// series, samples and metadata. It checks the limits of labels and times, and does no I/O.
//
// A series is identified by its Key, which has all its labels. A series or a sample that cannot be
// stored is counted in the batch's rejections and does not affect the others.
package sample
