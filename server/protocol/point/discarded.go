package point

// Part is something in a request that is not stored, and yet does not make the request fail.
type Part int

const (
	// Exemplars are examples of the events behind a sample.
	Exemplars Part = iota
	// Metadata is the type, help text and unit of a metric.
	Metadata
	parts
)

// String returns the name that senders and metrics show.
func (p Part) String() string {
	return [parts]string{"exemplars", "metadata"}[p]
}

// Discarded counts the elements of each Part.
type Discarded [parts]int
