package json

// Progress is asked now and then by work on a long value, which holds so many bytes of memory
// beside its arguments and what it has appended. An error ends the work. It may be nil.
type Progress func(held int) error

// progressStep is after how many bytes of text Progress is asked, progressNodes after how many
// values: some milliseconds.
const (
	progressStep  = 1 << 20
	progressNodes = 1 << 15
)
