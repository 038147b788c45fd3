package directory

import "hash/maphash"

// fingerprint is a hash of 128 bits with secret seeds, so that nobody can construct a collision.
type fingerprint [2]uint64

var fingerprintSeeds = [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}

func fingerprintOf(body []byte) fingerprint {
	return fingerprint{maphash.Bytes(fingerprintSeeds[0], body), maphash.Bytes(fingerprintSeeds[1], body)}
}
