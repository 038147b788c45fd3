package histories

import (
	"flag"
	"iter"
	"time"
)

var explore = flag.Duration("explore", 0, "run consecutive seeds from -seed for this long, instead of a few")

// seeds returns so many seeds from -seed on. With -explore, it goes on until that time is over.
func seeds(fixed uint64) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		began := time.Now()
		for seed := *firstSeed; time.Since(began) < *explore || *explore == 0 && seed < *firstSeed+fixed; seed++ {
			if !yield(seed) {
				return
			}
		}
	}
}
