package tablelock

// Mode is a table lock mode. Those of PostgreSQL are ordered from weakest to strongest.
type Mode uint8

// Locking a table's rows takes RowShare, and writing them RowExclusive. LOCK TABLE can take any mode up to
// AccessExclusive. Changing a table's definition takes AccessExclusive or one of the modes after it.
const (
	AccessShare Mode = iota
	RowShare
	RowExclusive
	ShareUpdateExclusive
	Share
	ShareRowExclusive
	Exclusive
	AccessExclusive
	// Redefine is AccessExclusive without the conflict with RowShare. It serves changes that leave the rows and
	// their keys alone, such as a new trigger. An earlier release takes it and the next for AccessExclusive.
	Redefine
	// RedefineParent also spares RowExclusive. It serves a partitioned table, whose rows lie in other tables.
	RedefineParent
	// Remap is Redefine without the conflict with AccessShare, which pg_dump holds. It serves the record of
	// what senders write to a table, which changes nothing for readers.
	Remap
	numModes
)

// conflicts has, for each mode, a bit for every mode that another holder may not have at the same time.
var conflicts = [numModes]uint16{
	AccessShare:          1<<AccessExclusive | 1<<Redefine | 1<<RedefineParent,
	RowShare:             1<<Exclusive | 1<<AccessExclusive,
	RowExclusive:         1<<Share | 1<<ShareRowExclusive | 1<<Exclusive | 1<<AccessExclusive | 1<<Redefine | 1<<Remap,
	ShareUpdateExclusive: ^uint16(1<<AccessShare | 1<<RowShare | 1<<RowExclusive),
	Share:                ^uint16(1<<AccessShare | 1<<RowShare | 1<<Share),
	ShareRowExclusive:    ^uint16(1<<AccessShare | 1<<RowShare),
	Exclusive:            ^uint16(1 << AccessShare),
	AccessExclusive:      ^uint16(0),
	Redefine:             ^uint16(1 << RowShare),
	RedefineParent:       ^uint16(1<<RowShare | 1<<RowExclusive),
	Remap:                ^uint16(1<<AccessShare | 1<<RowShare),
}

// conflicts reports whether two holders cannot have m and o at the same time.
func (m Mode) conflicts(o Mode) bool { return conflicts[m]>>o&1 != 0 }

// covers reports whether a holder of m need not take o. ShareRowExclusive has the conflicts of Remap, but allows no change.
func (m Mode) covers(o Mode) bool {
	return conflicts[o]&^conflicts[m] == 0 && (m.AllowsChange() || !o.AllowsChange())
}

// AllowsChange reports whether a holder of m may change the table's definition.
func (m Mode) AllowsChange() bool { return m >= AccessExclusive }
