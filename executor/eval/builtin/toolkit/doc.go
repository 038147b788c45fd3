// Package toolkit has the accessors of the TimescaleDB toolkit: the functions that read the
// summaries of counter_agg, state_agg and their relatives. Package sql/value/summary defines the
// summaries, and executor/operator/agg makes them.
package toolkit
