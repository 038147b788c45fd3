package tablelock

// Mode is a table lock mode of PostgreSQL. The modes are ordered from weakest to strongest.
type Mode uint8

// Writing a table or locking its rows takes RowExclusive, and changing its definition takes
// AccessExclusive. LOCK TABLE can take any mode.
const (
	AccessShare Mode = iota
	RowShare
	RowExclusive
	ShareUpdateExclusive
	Share
	ShareRowExclusive
	Exclusive
	AccessExclusive
	numModes
)

// conflicts has, for each mode, a bit for every mode that another holder may not have at the same time.
var conflicts = [numModes]uint8{
	AccessShare:          1 << AccessExclusive,
	RowShare:             1<<Exclusive | 1<<AccessExclusive,
	RowExclusive:         1<<Share | 1<<ShareRowExclusive | 1<<Exclusive | 1<<AccessExclusive,
	ShareUpdateExclusive: 1<<ShareUpdateExclusive | 1<<Share | 1<<ShareRowExclusive | 1<<Exclusive | 1<<AccessExclusive,
	Share:                1<<RowExclusive | 1<<ShareUpdateExclusive | 1<<ShareRowExclusive | 1<<Exclusive | 1<<AccessExclusive,
	ShareRowExclusive:    ^uint8(1<<AccessShare | 1<<RowShare),
	Exclusive:            ^uint8(1 << AccessShare),
	AccessExclusive:      ^uint8(0),
}

// conflicts reports whether two holders cannot have m and o at the same time.
func (m Mode) conflicts(o Mode) bool { return conflicts[m]>>o&1 != 0 }

// covers reports whether a holder of m need not take o.
func (m Mode) covers(o Mode) bool { return conflicts[o]&^conflicts[m] == 0 }
