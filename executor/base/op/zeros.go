package op

import (
	"strings"
	"unsafe"
)

// zerosStep is how much memory Zeros takes between two checks, in bytes.
const zerosStep = 1 << 20

// Zeros returns n zeros of a type without pointers, or the error of check, which is asked
// meanwhile: the system gives the pages of new memory when they are first written, which for
// hundreds of megabytes takes longer than a cancelled statement may go on.
func Zeros[T any](n int, check func() error) ([]T, error) {
	var one T
	size := n * int(unsafe.Sizeof(one))
	if size <= zerosStep {
		return make([]T, n), nil
	}
	if err := check(); err != nil {
		return nil, err
	}
	var b strings.Builder // make would clear it, all at once
	b.Grow(size)
	b.WriteByte(0)
	memory := unsafe.Slice(unsafe.StringData(b.String()), size)
	for rest := memory; len(rest) > 0; {
		step := min(zerosStep, len(rest))
		clear(rest[:step])
		rest = rest[step:]
		if err := check(); err != nil {
			return nil, err
		}
	}
	return unsafe.Slice((*T)(unsafe.Pointer(unsafe.SliceData(memory))), n), nil
}
