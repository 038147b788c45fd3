package system

import (
	"crypto/rand"
	"encoding/binary"

	"github.com/dejaq/fasti/executor/eval/builtin/datetime"
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// A UUID of version 7 (RFC 9562) begins with 48 bits of Unix time in milliseconds. After the version
// come 12 bits, which count 4096ths of a millisecond here, as in PostgreSQL.
const (
	fractionBits = 12
	// gregorianEpochMicro is 1582-10-15 in Unix time, from which version 1 counts in 100 ns.
	gregorianEpochMicro = -12219292800_000_000
)

func uuidEntries() kernel.Table {
	return kernel.Table{
		"uuidv4()":                     kernel.Bulk(randomUUID),
		"uuidv7()":                     kernel.BoundDatums(bindUUIDv7),
		"uuidv7(interval)":             kernel.BoundDatums(bindUUIDv7),
		"uuid_extract_version(uuid)":   kernel.OfDatums(func(_ *kernel.Env, args []vector.Datum) (vector.Datum, error) { return uuidVersion(args[0].W), nil }),
		"uuid_extract_timestamp(uuid)": kernel.OfDatums(func(_ *kernel.Env, args []vector.Datum) (vector.Datum, error) { return uuidTime(args[0].W), nil }),
	}
}

// bindUUIDv7 makes UUIDs that ascend, also when the clock stands still between two rows.
func bindUUIDv7(kernel.Site) kernel.DatumFunc {
	var last int64 // the time of the last UUID, in 4096ths of a millisecond
	return func(e *kernel.Env, args []vector.Datum) (vector.Datum, error) {
		now := e.Q.Session.Now()
		last = max(last+1, now.UnixMilli()<<fractionBits|int64(now.Nanosecond()%1e6)<<fractionBits/1e6)
		ms := last >> fractionBits
		if len(args) > 0 {
			shifted, err := datetime.ShiftTimestamp(ms*1000-vector.EpochUnixMicro, vector.IntervalOf(args[0].W), e.SessionZone())
			if err != nil {
				return vector.NullDatum, err
			}
			if ms = shifted/1000 + vector.EpochUnixMicro/1000; ms < 0 || ms >= 1<<48 {
				return vector.NullDatum, sqlerr.New(sqlerr.DatetimeFieldOverflow, "timestamp out of range for UUID version 7")
			}
		}
		var random [8]byte
		_, _ = rand.Read(random[:]) // it never fails
		high := uint64(ms)<<16 | 7<<fractionBits | uint64(last)&(1<<fractionBits-1)
		return vector.WordDatum([2]uint64{high, 1<<63 | binary.BigEndian.Uint64(random[:])>>2}), nil
	}
}

// uuidVersion returns NULL for a UUID of another variant than that of RFC 9562.
func uuidVersion(w [2]uint64) vector.Datum {
	if w[1]>>62 != 0b10 {
		return vector.NullDatum
	}
	return vector.IntDatum(int64(w[0] >> fractionBits & 0xf))
}

func uuidTime(w [2]uint64) vector.Datum {
	switch uuidVersion(w).I {
	case 1:
		ticks := w[0]&0xfff<<48 | w[0]>>16&0xffff<<32 | w[0]>>32
		return vector.IntDatum(int64(ticks/10) + gregorianEpochMicro - vector.EpochUnixMicro)
	case 7:
		return vector.IntDatum(int64(w[0]>>16)*1000 - vector.EpochUnixMicro)
	}
	return vector.NullDatum
}
