// Package hashtable is a hash table with linear probing for keys that are already seeded hashes.
//
// Every written row passes through one or two such tables. Go's map would hash the key again and
// leave tombstones, which makes it five times slower when keys come and go.
package hashtable
