// Package trigram measures how similar two texts are, as PostgreSQL's extension pg_trgm does.
//
// A word is a run of letters and digits. Its trigrams are the groups of three consecutive characters
// in its lower case, with two spaces before it and one after it. The similarity of two sets of
// trigrams is the size of their intersection divided by the size of their union.
package trigram
