package cluster

const (
	// LevelExpiredSlices lets a merged range mark slices as expired. An earlier release cannot read such a
	// record, and would write into those slices.
	LevelExpiredSlices = 13
	// LevelFormerStorages lets a rewrite keep the storage that it replaces, which an earlier release would remove.
	LevelFormerStorages = 13
)
