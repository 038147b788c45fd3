package admission

// Class says how urgent long work is.
type Class uint8

const (
	// Awaited work has a client that waits for it: long statements, index builds and backups.
	Awaited Class = iota
	// Vital work keeps the cluster alive, and never waits.
	Vital
	// Owed work follows from earlier writes, as compactions do. Users suffer if it falls too far behind.
	Owed
	// Optional work makes later statements faster or the data smaller.
	Optional
)

func (c Class) String() string { return [...]string{"awaited", "vital", "owed", "optional"}[c] }
