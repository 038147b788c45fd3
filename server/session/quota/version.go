package quota

import "github.com/dejaq/fasti/server/protocol/settings"

// StateVersion describes the settings and definitions at a point to which a transaction can roll
// back. They stay in memory as long as that point does, even after they have been replaced.
type StateVersion struct {
	Settings *settings.Values
	// DefinedBytes counts the descriptors that the transaction has written, and Tables is the number of tables in its view.
	DefinedBytes int64
	Tables       int
}

// BytesSince estimates the memory that v does not share with the point before it. The first point,
// for which older is zero, is free: it holds no more than the session was allowed to have.
func (v StateVersion) BytesSince(older StateVersion) int64 {
	if older.Settings == nil {
		return 0
	}
	bytes := v.Settings.BytesSince(older.Settings)
	if defined := v.DefinedBytes - older.DefinedBytes; defined > 0 {
		// A loop may have replaced the same descriptors many times. A transaction that can be
		// committed holds no more than maxDefined at once. Each view also has its own lists of tables.
		const maxDefined, listBytes = 32 << 20, 64
		bytes += min(defined, maxDefined) + listBytes*int64(v.Tables)
	}
	return bytes
}
