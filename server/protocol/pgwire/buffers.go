package pgwire

import "sync"

// largeBuffers are shared by all connections. A connection borrows one for a COPY or a long result,
// because allocating it would cost more than a small COPY, and returns it before it goes idle.
var largeBuffers = sync.Pool{New: func() any { return new([bufferCopy]byte) }}

// borrowBuffer returns bufferCopy bytes with arbitrary contents.
func borrowBuffer() []byte {
	return largeBuffers.Get().(*[bufferCopy]byte)[:] //nolint:errcheck // the pool holds only this type
}

// returnBuffer ends the use of a buffer, which need not have been borrowed.
func returnBuffer(b []byte) {
	if cap(b) == bufferCopy {
		largeBuffers.Put((*[bufferCopy]byte)(b[:bufferCopy]))
	}
}
