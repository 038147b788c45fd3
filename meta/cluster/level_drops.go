package cluster

const (
	// LevelExpiredSlices lets a merged range mark slices as expired. An earlier release cannot read such a
	// record, and would write into those slices.
	LevelExpiredSlices = 13
	// LevelFormerStorages lets a rewrite keep the storage that it replaces, which an earlier release would remove.
	LevelFormerStorages = 13
	// LevelKeptTables allows kept tables. An earlier release would show them as ordinary tables, never drop
	// them, and remove the storage that one has from a truncated table.
	LevelKeptTables = 13
)
