package op

import (
	"math"
	"math/bits"
	"math/rand/v2"
	"sync"

	"github.com/dejaq/fasti/kv/column/vector"
)

// Random is the generator of a session's random(): xoroshiro128**, as in
// PostgreSQL 15 (src/common/pg_prng.c), so that equal seeds give equal numbers.
// The zero value starts at a random state. It may be used by all workers of a
// statement.
type Random struct {
	mu     sync.Mutex
	a, b   uint64 // the state, not both zero once seeded; guarded by mu
	seeded bool   // guarded by mu
	// isRepeatable is set by Seed; guarded by mu.
	isRepeatable bool
}

// Seed starts the sequence that belongs to seed, -1 to 1.
func (r *Random) Seed(seed float64) {
	state := uint64(int64((1<<52 - 1) * seed))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.start(splitmix64(&state), splitmix64(&state))
	r.isRepeatable = true
}

// IsRepeatable reports whether the user has chosen a seed, and so expects certain numbers.
func (r *Random) IsRepeatable() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.isRepeatable
}

func (r *Random) start(a, b uint64) {
	if a == 0 && b == 0 {
		a, b = 0x5851f42d4c957f2d, 0x14057b7ef767814f
	}
	r.a, r.b, r.seeded = a, b, true
}

// Draw puts the next numbers, in [0, 1), into out at the rows that count, in
// their order.
func (r *Random) Draw(out []float64, rows vector.Rows) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.seeded {
		r.start(rand.Uint64(), rand.Uint64())
	}
	if rows.Sel == nil {
		for i := range rows.N {
			out[i] = r.next()
		}
		return
	}
	for _, i := range rows.Sel {
		out[i] = r.next()
	}
}

func (r *Random) next() float64 {
	a, x := r.a, r.a^r.b
	v := bits.RotateLeft64(a*5, 7) * 9
	r.a = bits.RotateLeft64(a, 24) ^ x ^ x<<16
	r.b = bits.RotateLeft64(x, 37)
	return math.Ldexp(float64(v>>12), -52)
}

// splitmix64 makes a state of a seed.
func splitmix64(state *uint64) uint64 {
	*state += 0x9e3779b97f4a7c15
	v := *state
	v = (v ^ v>>30) * 0xbf58476d1ce4e5b9
	v = (v ^ v>>27) * 0x94d049bb133111eb
	return v ^ v>>31
}
